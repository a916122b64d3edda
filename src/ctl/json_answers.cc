// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/json_answers.h"

#include <algorithm>

#include <boost/json.hpp>

#include "ctl/connection/shard_reader.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

namespace json = boost::json;
using http::JsonFlag;
using http::JsonNumber;
using http::JsonObjects;
using http::JsonText;
using http::JsonTexts;

Result<json::value> ParseJson(std::string_view body) {
  boost::system::error_code error;
  json::value value = json::parse(json::string_view(body.data(), body.size()), error);
  if (error) return Fail(ErrorCode::kInvalid, "the response is not JSON" + QuotedStart(body));
  return value;
}

Result<json::object> ParseObject(std::string_view body) {
  auto value = ParseJson(body);
  if (!value) return std::unexpected(value.error());
  if (!value->is_object()) return Fail(ErrorCode::kInvalid, "the response is not a JSON object");
  return std::move(value->as_object());
}

ShownNode Node(const json::object& object) {
  ShownNode node;
  node.id = JsonNumber(object, "id");
  node.address = JsonText(object, object.contains("addr") ? "addr" : "httpAddr");
  node.tcp_address = JsonText(object, "tcpAddr");
  node.version = JsonText(object, "version");
  return node;
}

}  // namespace

std::string ErrorTextOf(std::string_view body) {
  const auto object = ParseObject(body);
  return object ? JsonText(*object, "error") : "";
}

std::string QuotedStart(std::string_view body) {
  constexpr std::size_t kQuotedBytesMax = 100;
  const std::string_view line =
      body.substr(0, std::min(body.find_first_of("\r\n"), kQuotedBytesMax));
  return line.empty() ? "" : " (\"" + std::string(line) + "\")";
}

Result<ShownNode> ParseNode(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return std::unexpected(object.error());
  return Node(*object);
}

Result<ShownCluster> ParseCluster(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return std::unexpected(object.error());
  ShownCluster cluster;
  for (const json::object& item : JsonObjects(*object, "data")) {
    cluster.data.push_back(Node(item));
  }
  for (const json::object& item : JsonObjects(*object, "meta")) {
    cluster.meta.push_back(Node(item));
  }
  return cluster;
}

Result<ShownStatus> ParseStatus(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return std::unexpected(object.error());
  return ShownStatus{JsonText(*object, "nodeType"), JsonText(*object, "leader"),
                     JsonTexts(*object, "metaAddrs"), JsonTexts(*object, "peers")};
}

Result<std::vector<ShownShard>> ParseShards(std::string_view body) {
  std::vector<ShownShard> shards;
  ShardReader reader([&shards](const ShownShard& shard) { shards.push_back(shard); });
  reader.Feed(body);
  if (const Status read = reader.Finish(); !read) return std::unexpected(read.error());
  return shards;
}

Result<std::vector<std::string>> ParseWarnings(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return std::unexpected(object.error());
  return JsonTexts(*object, "warnings");
}

Result<std::vector<ShownLease>> ParseLeases(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return std::unexpected(object.error());
  std::vector<ShownLease> leases;
  for (const json::object& item : JsonObjects(*object, "leases")) {
    leases.push_back(ShownLease{JsonText(item, "name"), JsonNumber(item, "owner"),
                                JsonNumber(item, "token"), JsonText(item, "expiration"),
                                JsonFlag(item, "held"), JsonText(item, "address")});
  }
  return leases;
}

Result<ShownPreview> ParsePreview(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return std::unexpected(object.error());
  ShownPreview preview;
  preview.refusal = JsonText(*object, "refusal");
  if (const json::object* shard = http::FindJsonObject(*object, "shard")) {
    preview.has_shard = true;
    preview.database = JsonText(*shard, "database");
    preview.policy = JsonText(*shard, "retention-policy");
    preview.owners = JsonTexts(*shard, "owners");
  }
  preview.owned = JsonNumber(*object, "owned");
  preview.merged = JsonNumber(*object, "merged");
  preview.last_copy_count = JsonNumber(*object, "last-copy-count");
  preview.last_copies = http::JsonNumbers(*object, "last-copies");
  preview.doubtful_count = JsonNumber(*object, "doubtful-count");
  preview.conflicting_count = JsonNumber(*object, "conflicting-count");
  preview.has_delivered = http::JsonFlag(*object, "has-delivered");
  preview.keeps_files_because = JsonText(*object, "keeps-files-because");
  preview.warning = JsonText(*object, "warning");
  if (object->contains("groups")) preview.groups = JsonNumber(*object, "groups");
  return preview;
}

Result<ShownHealth> ParseHealth(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return std::unexpected(object.error());
  ShownHealth health;
  health.verdict = JsonText(*object, "verdict");
  if (health.verdict.empty()) {
    const std::string error = JsonText(*object, "error");
    return Fail(ErrorCode::kInvalid, error.empty() ? "the response is not a health report" : error);
  }
  health.is_ready = JsonFlag(*object, "ready");
  return health;
}

Result<ShownState> ParseState(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return std::unexpected(object.error());
  ShownState state;
  const std::string name = JsonText(*object, "state");
  state.is_member = name == "member" || name == "joining";
  state.leader = JsonText(*object, "leader");
  // The metadata's own term rises with commands only.
  state.term = JsonNumber(*object, object->contains("raft_term") ? "raft_term" : "term");
  state.index = JsonNumber(*object, "index");
  state.applied = JsonNumber(*object, "applied");
  for (const json::object& item : JsonObjects(*object, "members")) {
    state.members.push_back(ShownMember{JsonNumber(item, "raft_id"), JsonText(item, "http"),
                                        JsonText(item, "raft"), JsonFlag(item, "voter")});
  }
  return state;
}

}  // namespace almanac::ctl
