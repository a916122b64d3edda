// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/json_answers.h"

#include <algorithm>

#include <boost/json.hpp>

#include "http/error_body.h"

namespace almanac::client {
namespace {

namespace json = boost::json;

constexpr std::size_t kQuotedBytesMax = 200;

json::object ParseObject(std::string_view text) {
  boost::system::error_code error;
  const json::value value = json::parse(text, error);
  return !error && value.is_object() ? value.get_object() : json::object();
}

std::string StringAt(const json::object& object, std::string_view key) {
  const json::value* value = object.if_contains(key);
  return value != nullptr && value->is_string() ? std::string(value->get_string()) : std::string();
}

/// Of an array of strings, or null, under `key`; false for anything else.
bool StringsAt(const json::object& object, std::string_view key, std::vector<std::string>* out) {
  const json::value* value = object.if_contains(key);
  if (value == nullptr || value->is_null()) return value != nullptr;
  if (!value->is_array()) return false;
  for (const json::value& item : value->get_array()) {
    if (!item.is_string()) return false;
    out->emplace_back(item.get_string());
  }
  return true;
}

std::string PlainErrorTextOf(const http::ClientResponse& response) {
  if (std::string text = StringAt(ParseObject(response.body), "error"); !text.empty()) return text;
  std::string_view body = http::TrimSpace(response.body);
  body = body.substr(0, body.find_first_of("\r\n"));
  const bool is_text = std::all_of(body.begin(), body.end(), [](char c) { return c >= ' '; });
  if (!body.empty() && is_text) return std::string(body.substr(0, kQuotedBytesMax));
  return std::to_string(response.status) + " " + http::StatusText(response.status);
}

}  // namespace

std::string ErrorTextOf(const http::ClientResponse& response) {
  std::string text = PlainErrorTextOf(response);
  if (const auto hint = response.headers.Get("Almanac-Warning")) text.append("; ").append(*hint);
  return text;
}

Result<MetaServerStatus> ParseStatus(std::string_view body) {
  const json::object object = ParseObject(body);
  MetaServerStatus status;
  status.node_type = StringAt(object, "nodeType");
  status.leader = StringAt(object, "leader");
  status.http_address = StringAt(object, "httpAddr");
  status.raft_address = StringAt(object, "raftAddr");
  if (status.node_type.empty() || !StringsAt(object, "peers", &status.peers)) {
    return Fail(ErrorCode::kCorrupt, "the response is not a server status");
  }
  return status;
}

std::string ParseNodeAddress(std::string_view body) { return StringAt(ParseObject(body), "addr"); }

Result<Lease> ParseLease(std::string_view body) {
  const json::object object = ParseObject(body);
  Lease lease;
  lease.name = StringAt(object, "name");
  lease.expiration = StringAt(object, "expiration");
  const json::value* owner = object.if_contains("owner");
  boost::system::error_code error;
  if (owner != nullptr && owner->is_number()) {
    lease.owner = owner->to_number<std::uint64_t>(error);
  }
  if (lease.name.empty() || owner == nullptr || !owner->is_number() || error) {
    return Fail(ErrorCode::kCorrupt, "the response is not a lease");
  }
  return lease;
}

std::string FormatServers(const std::vector<std::string>& servers) {
  std::string list;
  for (const std::string& server : servers) {
    list.append(list.empty() ? "" : ",").append(http::JsonQuote(server));
  }
  return "{\"MetaServers\":[" + list + "]}\n";
}

Result<std::vector<std::string>> ParseServers(std::string_view text) {
  std::vector<std::string> servers;
  if (!StringsAt(ParseObject(text), "MetaServers", &servers)) {
    return Fail(ErrorCode::kCorrupt, "not a list of meta servers");
  }
  return servers;
}

}  // namespace almanac::client
