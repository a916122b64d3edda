// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/node_json.h"

#include <boost/json.hpp>

#include "base/numbers.h"
#include "http/json.h"

namespace almanac::datanode {
namespace {

/// A queue's statistics take about 500 bytes, and its path.
constexpr std::size_t kQueueEntryBytesMax = 8192;

Result<std::pair<NodeId, ShardId>> ParseQueueEntry(std::string_view text) {
  const auto entry = http::ReadFirstJson(text, {});
  const boost::json::value* tags =
      entry && entry->is_object() ? entry->as_object().if_contains("tags") : nullptr;
  if (tags != nullptr && tags->is_object()) {
    const auto node = ParseUnsigned(http::JsonText(tags->as_object(), "node"));
    const auto shard = ParseUnsigned(http::JsonText(tags->as_object(), "shardID"));
    if (node && shard) return std::pair(NodeId(*node), ShardId(*shard));
  }
  return Fail(ErrorCode::kCorrupt, "a handoff queue lacks its node or shard id");
}

}  // namespace

// The document is not parsed as a whole. It has several entries for each shard, and it is invalid
// JSON if a database name has a control character, because the top-level keys use Go escapes.
Result<std::set<std::pair<NodeId, ShardId>>> ParseHandoffQueues(std::string_view debug_vars) {
  constexpr std::string_view kEntryStart = R"({"name":"hh_processor")";
  const std::string_view text = debug_vars.substr(0, debug_vars.find_last_not_of("\r\n ") + 1);
  if (!text.starts_with('{') || !text.ends_with("\n}") ||
      text.find(R"({"name":"httpd")") == std::string_view::npos) {
    return Fail(ErrorCode::kCorrupt, "the response is not the statistics of a data node");
  }
  std::set<std::pair<NodeId, ShardId>> queues;
  for (std::size_t at = text.find(kEntryStart); at != std::string_view::npos;
       at = text.find(kEntryStart, at + 1)) {
    const auto queue = ParseQueueEntry(text.substr(at, kQueueEntryBytesMax));
    if (!queue) return tl::unexpected(queue.error());
    queues.insert(*queue);
  }
  return queues;
}

Result<std::set<std::string>> ParseTagKeys(std::string_view json) {
  const auto malformed = [] { return Fail(ErrorCode::kCorrupt, "malformed list of tag keys"); };
  boost::system::error_code error;
  const boost::json::value measurements = boost::json::parse(json, error);
  std::set<std::string> keys;
  if (!error && measurements.is_null()) return keys;
  if (!measurements.is_array()) return malformed();
  for (const boost::json::value& measurement : measurements.as_array()) {
    const boost::json::value* listed =
        measurement.is_object() ? measurement.as_object().if_contains("Keys") : nullptr;
    if (listed != nullptr && listed->is_null()) continue;
    if (listed == nullptr || !listed->is_array()) return malformed();
    for (const boost::json::value& key : listed->as_array()) {
      if (!key.is_string()) return malformed();
      keys.emplace(std::string_view(key.as_string()));
    }
  }
  return keys;
}

}  // namespace almanac::datanode
