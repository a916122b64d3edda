// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/responses.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <format>

#include "base/log.h"
#include "http/error_body.h"
#include "influxql/redaction.h"

namespace almanac::gateway {
namespace {

constexpr std::size_t kLoggedStatementBytesMax = 2000;
constexpr std::size_t kLoggedNameBytesMax = 255;
constexpr std::chrono::milliseconds kLogDelayMax{100};

bool TakePrefix(std::string_view* text, std::string_view prefix) {
  const bool has_it = text->starts_with(prefix);
  if (has_it) text->remove_prefix(prefix.size());
  return has_it;
}

/// A client's own text can follow, so only the start of the error counts.
bool IsRejectedLine(std::string_view error) {
  if (!TakePrefix(&error, "write failed: ")) return false;
  if (TakePrefix(&error, "error code 1: write shard ")) {
    error.remove_prefix(std::min(error.find_first_not_of("0123456789"), error.size()));
    if (!TakePrefix(&error, ": ")) return false;
  }
  constexpr auto kReasons = std::to_array<std::string_view>(
      {"field type conflict: ", "invalid tag key: ", "invalid field name: ",
       "key contains invalid unicode: ", "max-values-per-tag limit exceeded",
       "max-series-per-database limit exceeded"});
  return TakePrefix(&error, "partial write: ") &&
         std::ranges::any_of(kReasons, [&](auto reason) { return error.starts_with(reason); });
}

}  // namespace

std::string ForwardMark(const std::string& tcp_address, const server::NodeConfig& config) {
  return std::format("{} {:d}{:d}{:d}", tcp_address, config.http_auth, config.prom_read_auth,
                     config.flux);
}

bool IsFromDataNode(const http::MessageHead& response) {
  return response.headers.Get("X-Influxdb-Version").has_value();
}

void CorrectStatusOfWrite(http::MessageHead* response) {
  if (response->status == 500 &&
      IsRejectedLine(response->headers.Get("X-Influxdb-Error").value_or(""))) {
    response->status = 400;
  }
}

void WriteOwnResponse(const ClientRequest& request, const Problem& problem, bool keeps_alive,
                      const http::ByteSink& sink) {
  http::MessageHead head{
      .status = problem.status, .version = request.head.version, .keeps_alive = keeps_alive};
  std::string body;
  if (problem.status != 200) {
    const http::Response error = http::ErrorResponse(problem.status, problem.text);
    head.headers = error.headers;
    body = error.body.ToString() + "\n";
  }
  // A node lets every page read its responses.
  if (const auto origin = request.head.headers.Get("Origin")) {
    head.headers.Add("Access-Control-Allow-Origin", *origin);
  }
  head.length = body.size();
  http::MessageWriter writer(head, sink);
  if (request.head.method != "HEAD") writer.AddBody(body);
}

void AccessLog::Add(const ClientRequest& request, const AccessRecord& record) {
  using enum ClientRequest::Kind;
  const ClientRequest::Kind kind = request.kind;
  if (kind == kReady || ((kind == kWrite || kind == kPing) && record.status / 100 == 2)) return;
  const bool needs_user =
      config_.http_auth &&
      (kind <= kWrite || (kind == kDebug && config_.pprof && config_.pprof_auth));
  const auto brief = [](std::string_view text) { return text.substr(0, kLoggedNameBytesMax); };
  const http::Headers& headers = request.head.headers;
  const Instant now = loop_.clock().Now();
  const auto tenths = (now - record.began) / std::chrono::microseconds(100);
  if (!batch_) {
    batch_.emplace();
    loop_.RunAt(now + kLogDelayMax, [this] { Flush(); });
  }
  log::Info("Request",
            {{"client", record.client},
             {"forwarded_for", brief(headers.Get("X-Forwarded-For").value_or(""))},
             {"user", brief(needs_user && record.is_user_checked ? request.user : std::string())},
             {"method", brief(request.head.method)},
             {"path", brief(request.path)},
             {"db", brief(request.database)},
             {"statement",
              influxql::Redact(std::string_view(request.text).substr(0, kLoggedStatementBytesMax))},
             {"status", record.status},
             {"time", std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + "ms"},
             {"node", record.node},
             {"error", brief(record.error)}});
}

}  // namespace almanac::gateway
