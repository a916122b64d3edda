// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/json_answers.h"

#include <algorithm>

#include <boost/json.hpp>

#include "ctl/shard_reader.h"

namespace almanac::ctl {
namespace {

namespace json = boost::json;

Result<json::value> ParseJson(std::string_view body) {
  boost::system::error_code error;
  json::value value = json::parse(json::string_view(body.data(), body.size()), error);
  if (error) return Fail(ErrorCode::kInvalid, "the response is not JSON" + QuotedStart(body));
  return value;
}

Result<json::object> ParseObject(std::string_view body) {
  auto value = ParseJson(body);
  if (!value) return tl::unexpected(value.error());
  if (!value->is_object()) return Fail(ErrorCode::kInvalid, "the response is not a JSON object");
  return std::move(value->as_object());
}

std::string Text(const json::object& object, std::string_view key) {
  const json::value* value = object.if_contains(key);
  return value != nullptr && value->is_string() ? std::string(value->as_string()) : "";
}

bool Flag(const json::object& object, std::string_view key) {
  const json::value* value = object.if_contains(key);
  return value != nullptr && value->is_bool() && value->as_bool();
}

/// 0 where there is none that fits.
template <typename Integer>
Integer Number(const json::object& object, std::string_view key) {
  const json::value* value = object.if_contains(key);
  if (value == nullptr) return 0;
  boost::system::error_code error;
  const Integer number = value->to_number<Integer>(error);
  return error ? 0 : number;
}

ShownNode Node(const json::object& object) {
  ShownNode node;
  node.id = Number<std::uint64_t>(object, "id");
  node.address = Text(object, object.contains("addr") ? "addr" : "httpAddr");
  node.tcp_address = Text(object, "tcpAddr");
  node.version = Text(object, "version");
  return node;
}

std::vector<std::string> Texts(const json::object& object, std::string_view key) {
  std::vector<std::string> out;
  const json::value* list = object.if_contains(key);
  if (list == nullptr || !list->is_array()) return out;
  for (const json::value& item : list->as_array()) {
    if (item.is_string()) out.emplace_back(std::string_view(item.get_string()));
  }
  return out;
}

template <typename Visit>
void ForEachObject(const json::object& object, std::string_view key, const Visit& visit) {
  const json::value* list = object.if_contains(key);
  if (list == nullptr || !list->is_array()) return;
  for (const json::value& item : list->as_array()) {
    if (item.is_object()) visit(item.as_object());
  }
}

}  // namespace

std::string ErrorTextOf(std::string_view body) {
  const auto object = ParseObject(body);
  return object ? Text(*object, "error") : "";
}

std::string QuotedStart(std::string_view body) {
  constexpr std::size_t kQuotedBytesMax = 100;
  const std::string_view line =
      body.substr(0, std::min(body.find_first_of("\r\n"), kQuotedBytesMax));
  return line.empty() ? "" : " (\"" + std::string(line) + "\")";
}

Result<ShownNode> ParseNode(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return tl::unexpected(object.error());
  return Node(*object);
}

Result<ShownCluster> ParseCluster(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return tl::unexpected(object.error());
  ShownCluster cluster;
  ForEachObject(*object, "data",
                [&](const json::object& item) { cluster.data.push_back(Node(item)); });
  ForEachObject(*object, "meta",
                [&](const json::object& item) { cluster.meta.push_back(Node(item)); });
  return cluster;
}

Result<ShownStatus> ParseStatus(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return tl::unexpected(object.error());
  return ShownStatus{Text(*object, "nodeType"), Text(*object, "leader"),
                     Texts(*object, "metaAddrs"), Texts(*object, "peers")};
}

Result<std::vector<ShownShard>> ParseShards(std::string_view body) {
  std::vector<ShownShard> shards;
  ShardReader reader([&shards](const ShownShard& shard) { shards.push_back(shard); });
  reader.Feed(body);
  if (const Status read = reader.Finish(); !read) return tl::unexpected(read.error());
  return shards;
}

Result<std::vector<std::string>> ParseWarnings(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return tl::unexpected(object.error());
  return Texts(*object, "warnings");
}

Result<std::vector<ShownLease>> ParseLeases(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return tl::unexpected(object.error());
  std::vector<ShownLease> leases;
  ForEachObject(*object, "leases", [&](const json::object& item) {
    leases.push_back(ShownLease{Text(item, "name"), Number<std::uint64_t>(item, "owner"),
                                Number<std::uint64_t>(item, "token"), Text(item, "expiration"),
                                Flag(item, "held")});
  });
  return leases;
}

Result<ShownPreview> ParsePreview(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return tl::unexpected(object.error());
  ShownPreview preview;
  preview.refusal = Text(*object, "refusal");
  if (const json::value* shard = object->if_contains("shard"); shard && shard->is_object()) {
    preview.has_shard = true;
    preview.database = Text(shard->get_object(), "database");
    preview.policy = Text(shard->get_object(), "retention-policy");
    preview.owners = Texts(shard->get_object(), "owners");
  }
  preview.owned = Number<std::size_t>(*object, "owned");
  preview.merged = Number<std::size_t>(*object, "merged");
  preview.last_copy_count = Number<std::size_t>(*object, "last-copy-count");
  if (const json::value* ids = object->if_contains("last-copies"); ids && ids->is_array()) {
    for (const json::value& id : ids->get_array()) {
      boost::system::error_code error;
      preview.last_copies.push_back(id.to_number<std::uint64_t>(error));
    }
  }
  preview.doubtful_count = Number<std::size_t>(*object, "doubtful-count");
  preview.keeps_files_because = Text(*object, "keeps-files-because");
  return preview;
}

Result<ShownHealth> ParseHealth(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return tl::unexpected(object.error());
  ShownHealth health;
  health.verdict = Text(*object, "verdict");
  if (health.verdict.empty()) {
    const std::string error = Text(*object, "error");
    return Fail(ErrorCode::kInvalid, error.empty() ? "the response is not a health report" : error);
  }
  health.is_ready = Flag(*object, "ready");
  return health;
}

Result<ShownState> ParseState(std::string_view body) {
  const auto object = ParseObject(body);
  if (!object) return tl::unexpected(object.error());
  ShownState state;
  const std::string name = Text(*object, "state");
  state.is_member = name == "member" || name == "joining";
  state.leader = Text(*object, "leader");
  // The metadata's own term rises with commands only.
  state.term = Number<std::uint64_t>(*object, object->contains("raft_term") ? "raft_term" : "term");
  state.index = Number<std::uint64_t>(*object, "index");
  state.applied = Number<std::uint64_t>(*object, "applied");
  ForEachObject(*object, "members", [&](const json::object& item) {
    state.members.push_back(ShownMember{Number<std::uint64_t>(item, "raft_id"), Text(item, "http"),
                                        Text(item, "raft"), Flag(item, "voter")});
  });
  return state;
}

}  // namespace almanac::ctl
