// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/json_answers.h"

#include <algorithm>

#include <boost/json.hpp>

#include "http/error_body.h"
#include "http/json_fields.h"

namespace almanac::client {
namespace {

namespace json = boost::json;
using http::JsonText;
using http::ParseJsonObject;

constexpr std::size_t kQuotedBytesMax = 200;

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
  std::string text = JsonText(ParseJsonObject(response.body), "error");
  if (!text.empty()) return text;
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
  const json::object object = ParseJsonObject(body);
  MetaServerStatus status;
  status.node_type = JsonText(object, "nodeType");
  status.leader = JsonText(object, "leader");
  status.http_address = JsonText(object, "httpAddr");
  status.raft_address = JsonText(object, "raftAddr");
  if (status.node_type.empty() || !StringsAt(object, "peers", &status.peers)) {
    return Fail(ErrorCode::kCorrupt, "the response is not a server status");
  }
  return status;
}

std::string ParseNodeAddress(std::string_view body) {
  return JsonText(ParseJsonObject(body), "addr");
}

Result<Lease> ParseLease(std::string_view body) {
  const json::object object = ParseJsonObject(body);
  Lease lease;
  lease.name = JsonText(object, "name");
  lease.expiration = JsonText(object, "expiration");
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
  if (!StringsAt(ParseJsonObject(text), "MetaServers", &servers)) {
    return Fail(ErrorCode::kCorrupt, "not a list of meta servers");
  }
  return servers;
}

}  // namespace almanac::client
