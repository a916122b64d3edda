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

Deliveries DeliveriesIn(const boost::json::object& entry) {
  const boost::json::value* values = entry.if_contains("values");
  if (values == nullptr || !values->is_object()) return {};
  return {http::JsonNumber(values->as_object(), "writeNodeReq"),
          http::JsonNumber(values->as_object(), "writeNodeReqFail")};
}

Result<QueueList::value_type> ParseQueueEntry(std::string_view text) {
  const auto entry = http::ReadFirstJson(text, {});
  const boost::json::value* tags =
      entry && entry->is_object() ? entry->as_object().if_contains("tags") : nullptr;
  if (tags != nullptr && tags->is_object()) {
    const auto node = ParseUnsigned(http::JsonText(tags->as_object(), "node"));
    const auto shard = ParseUnsigned(http::JsonText(tags->as_object(), "shardID"));
    if (node && shard) {
      return QueueList::value_type({NodeId(*node), ShardId(*shard)},
                                   DeliveriesIn(entry->as_object()));
    }
  }
  return Fail(ErrorCode::kCorrupt, "a handoff queue lacks its node or shard id");
}

}  // namespace

// The document is not parsed as a whole. It has several entries for each shard, and it is invalid
// JSON if a database name has a control character, because the top-level keys use Go escapes.
Result<QueueList> ParseHandoffQueues(std::string_view debug_vars) {
  constexpr std::string_view kEntryStart = R"({"name":"hh_processor")";
  const std::string_view text = debug_vars.substr(0, debug_vars.find_last_not_of("\r\n ") + 1);
  if (!text.starts_with('{') || !text.ends_with("\n}") ||
      text.find(R"({"name":"httpd")") == std::string_view::npos) {
    return Fail(ErrorCode::kCorrupt, "the response is not the statistics of a data node");
  }
  QueueList queues;
  for (std::size_t at = text.find(kEntryStart); at != std::string_view::npos;
       at = text.find(kEntryStart, at + 1)) {
    const auto queue = ParseQueueEntry(text.substr(at, kQueueEntryBytesMax));
    if (!queue) return tl::unexpected(queue.error());
    queues.insert(*queue);
  }
  return queues;
}

}  // namespace almanac::datanode
