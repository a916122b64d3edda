// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/refusals.h"

#include <string_view>

#include "base/go/go_duration.h"
#include "credentials/token.h"
#include "ctl/json_answers.h"
#include "http/date.h"

namespace almanac::ctl {
namespace {

using http::Service;

/// The fixed response of Go's HTTPS server, and of ours, to a plain request.
constexpr std::string_view kWantsTls = "Client sent an HTTP request to an HTTPS server";

Refusal WrongPort(const Destination& to, int status, http::Listener found) {
  Refusal refusal{status, http::DescribeWrongPort(to.address, found.service, to.wanted),
                  to.address};
  refusal.found = found;
  refusal.is_wrong_port = true;
  return refusal;
}

/// Identifies the service behind a response that does not look like the wanted service's. kNone for
/// an ordinary response.
http::Listener SenderOfOdd(const Destination& to, const http::ClientResponse& response,
                           bool is_expected) {
  const auto has = [&](std::string_view name) { return response.headers.Get(name).has_value(); };
  if (has("Influxdb-Metaindex"))
    return {to.wanted == Service::kMeta ? Service::kNone : Service::kMeta};
  if (has("X-Influxdb-Build")) return {Service::kDataHttp};
  // The TCP port of a data node responds to every unknown path with an empty 200.
  const bool is_odd = (response.status == 200 && response.body.empty()) ||
                      (response.status / 100 == 2 && !is_expected) || response.status == 404 ||
                      response.headers.Get("Content-Type").value_or("").starts_with("text/html");
  return is_odd ? http::Identify(to.clock, to.address) : http::Listener{};
}

}  // namespace

Refusal RefusalOf(const Destination& to, const Error& error) {
  Refusal refusal{0, error.message, to.address, error.code};
  if (error.code == ErrorCode::kTimeout || to.wanted == Service::kDataTcp) return refusal;
  refusal.found = http::Identify(to.clock, to.address);
  if (http::IsWrongPort(refusal.found.service, to.wanted)) return WrongPort(to, 0, refusal.found);
  if (refusal.found.service == Service::kNotHttp) {
    refusal.message += "; " + http::DescribeWrongPort(to.address, Service::kNotHttp, to.wanted);
    refusal.is_wrong_port = true;
  }
  return refusal;
}

std::optional<Refusal> RefusalOf(const Destination& to, const Question& question,
                                 const http::ClientResponse& response) {
  const int status = response.status;
  if (status == 400 && response.body.starts_with(kWantsTls)) {
    Refusal refusal{0, to.address + " uses HTTPS, but the request used HTTP", to.address};
    refusal.found = {Service::kOtherHttp, true};
    return refusal;
  }
  const bool is_expected = status == question.expected || status == question.or_expected;
  const http::Listener found = SenderOfOdd(to, response, is_expected);
  const bool is_page = response.headers.Get("Content-Type").value_or("").starts_with("text/html");
  if (http::IsWrongPort(found.service, to.wanted) ||
      (found.service == Service::kOtherHttp && is_page && status < 500)) {
    return WrongPort(to, status, found);
  }
  if (is_expected && status != 503) return std::nullopt;
  Refusal refusal{status, ErrorTextOf(response.body), to.address};
  refusal.kind = http::ErrorKindOf(response.headers,
                                   refusal.message.empty() ? response.body : refusal.message);
  if (refusal.kind == http::ErrorKind::kStarting) {
    refusal.message = to.address + " is starting";
    return refusal;
  }
  if (is_expected) return std::nullopt;
  if (!refusal.message.empty()) return refusal;
  const std::string path = question.path.substr(0, question.path.find('?'));
  if (status == 404 && found.service == Service::kMeta) {
    refusal.message = to.address + " is a meta node without " + path +
                      ", so it is not Almanac, or too old for this command; `show` works with "
                      "every meta node";
    refusal.is_wrong_port = true;
    return refusal;
  }
  refusal.is_unexplained = true;
  refusal.message = "unexpected response to " + path + " from " + to.address + ": " +
                    std::to_string(status) + " " + http::StatusText(status) +
                    QuotedStart(response.body);
  if (found.service == Service::kOtherHttp) {
    refusal.message += "; " + http::DescribeWrongPort(to.address, found.service, to.wanted);
  }
  return refusal;
}

void ExplainRefusedToken(const Clock& clock, const http::ClientResponse& response,
                         Refusal* refusal) {
  if (refusal->status != 401 && refusal->kind != http::ErrorKind::kNoAdminUser) return;
  const Duration lead = http::DateOffset(response.headers, clock.WallNow()).value_or(Duration());
  // Both the header and the token's expiry count in whole seconds.
  if (lead < credentials::kTokenLifetime - std::chrono::seconds(2)) return;
  refusal->is_clock_ahead = true;
  refusal->message = "the clock of server " + refusal->node + " is " +
                     FormatGoDuration(std::chrono::round<std::chrono::seconds>(lead)) +
                     " ahead of this machine's, so it refuses the token as expired";
}

}  // namespace almanac::ctl
