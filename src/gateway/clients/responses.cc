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
#include "wire/point_codec.h"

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

std::string ResultsAsJson(const ClientRequest& request, const std::vector<std::string>& errors) {
  const auto line = [&](std::size_t depth) {
    return request.is_pretty ? "\n" + std::string(4 * depth, ' ') : "";
  };
  const std::string colon = request.is_pretty ? ": " : ":";
  std::string body;
  for (std::size_t id = 0; id < errors.size(); ++id) {
    body += id == 0 || request.is_chunked ? "{" + line(1) + "\"results\"" + colon + "[" : ",";
    body += line(2) + "{" + line(3) + "\"statement_id\"" + colon + std::to_string(id);
    if (!errors[id].empty())
      body += "," + line(3) + "\"error\"" + colon + http::JsonQuote(errors[id]);
    body += line(2) + "}";
    if (id + 1 == errors.size() || request.is_chunked) body += line(1) + "]" + line(0) + "}\n";
  }
  return body;
}

/// MessagePack. A short number is part of its type's byte.
std::string Packed(std::size_t number, std::size_t short_max, unsigned short_type, char long_type) {
  std::string bytes(1, number <= short_max ? static_cast<char>(short_type | number) : long_type);
  if (number > short_max) wire::data_node::AppendBigEndian(number, 4, &bytes);
  return bytes;
}

std::string ResultsAsMessagePack(const ClientRequest& request,
                                 const std::vector<std::string>& errors) {
  const auto text = [](const std::string& it) { return Packed(it.size(), 31, 0xa0, '\xdb') + it; };
  const auto array = [](std::size_t size) { return Packed(size, 15, 0x90, '\xdd'); };
  std::string body;
  for (std::size_t id = 0; id < errors.size(); ++id) {
    if (id == 0 || request.is_chunked)
      body += "\x81" + text("results") + array(request.is_chunked ? 1 : errors.size());
    body += errors[id].empty() ? "\x82" + text("statement_id") + Packed(id, 127, 0, '\xd2') +
                                     text("series") + array(0)
                               : "\x81" + text("error") + text(errors[id]);
  }
  return body;
}

}  // namespace

int WriteResults(const ClientRequest& request, http::MessageHead head,
                 const std::vector<std::string>& errors, const http::ByteSink& sink) {
  const std::string type(head.headers.Get("Content-Type").value_or(""));
  const auto failure = std::ranges::find_if_not(errors, &std::string::empty);
  const bool hides_errors = request.is_async || type.ends_with("csv");
  std::string body;
  if (failure != errors.end() && hides_errors) head.status = 500;
  if (failure == errors.end() && request.is_async) {
    head.status = 204;
  } else if (type.ends_with("msgpack")) {
    body = ResultsAsMessagePack(request, errors);
  } else if (!type.ends_with("csv")) {
    body = ResultsAsJson(request, errors);
  } else if (failure != errors.end()) {
    body = "error\n\"";
    for (const char byte : *failure) body.append(byte == '"' ? 2 : 1, byte);
    body += "\"\n";
  }
  head.is_chunked = false;
  head.length = head.status == 204 ? std::nullopt : std::optional(body.size());
  http::MessageWriter(head, sink).AddBody(body);
  return head.status;
}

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
