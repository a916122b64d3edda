// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The bytes of a request on the client port. What the gateway sends on must be one whole request,
// which it would read in the same way again.
#include <optional>
#include <string>
#include <string_view>

#include "base/check.h"
#include "fuzz_target.h"
#include "gateway/clients/link.h"
#include "gateway/clients/query_plan.h"
#include "influxql/redaction.h"

namespace almanac::fuzz {
namespace {

/// Nothing if the gateway would refuse the request, or wait for more of it.
std::optional<gateway::ClientRequest> ReadRequest(std::string_view* bytes) {
  http::MessageParser parser(http::MessageParser::Kind::kRequest, gateway::kHeadBytesMax);
  gateway::ClientRequest request;
  while (!parser.is_done()) {
    const auto used = parser.Parse(*bytes, [&](std::string_view part) { request.body += part; });
    if (used.value_or(0) == 0) return std::nullopt;
    bytes->remove_prefix(*used);
  }
  request.head = parser.head();
  if (!gateway::ReadHead(&request) || (request.is_query() && !gateway::ReadQuery(&request))) {
    return std::nullopt;
  }
  return request;
}

}  // namespace

void RunOne(std::string_view input) {
  const std::optional<gateway::ClientRequest> request = ReadRequest(&input);
  if (!request) return;
  CHECK(influxql::Redact(request->text).size() <= request->text.size() + 11);
  if (request->is_query()) CHECK(!gateway::PlanQuery(*request).rights.Probe().empty());
  std::string sent;
  http::MessageWriter writer(request->head, [&](std::string_view part) { sent += part; });
  writer.AddBody(request->body);
  writer.End();
  std::string_view rest = sent;
  const std::optional<gateway::ClientRequest> again = ReadRequest(&rest);
  CHECK(again.has_value() && rest.empty());
  CHECK(again->kind == request->kind && again->text == request->text &&
        again->database == request->database && again->user == request->user);
}

}  // namespace almanac::fuzz
