// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/node_statistics.h"

#include <algorithm>

#include <boost/json.hpp>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "datanode/fixed_texts.h"
#include "http/json.h"

namespace almanac::datanode {
namespace {

/// Bounds the text parsed for one entry, which takes about 500 bytes plus its file paths.
constexpr std::size_t kStatisticBytesMax = 16384;
constexpr std::string_view kStatisticStart = R"({"name":")";
/// This text marks the start of the next entry, because only top-level keys have a space after
/// their colon.
constexpr std::string_view kNextStatistic = R"(": {"name":")";

/// One entry of the document. Empty if it is malformed.
class Statistic {
 public:
  explicit Statistic(std::string_view text) {
    text = text.substr(0, kStatisticBytesMax);
    // The parser first validates all the text that it gets, so leave out the next entries.
    auto entry = http::ReadFirstJson(text.substr(0, text.find(kNextStatistic)), {});
    if (entry && entry->is_object()) entry_ = std::move(entry->as_object());
  }
  [[nodiscard]] std::string Tag(std::string_view key) const {
    const boost::json::object* tags = Part("tags");
    return tags == nullptr ? "" : http::JsonText(*tags, key);
  }
  [[nodiscard]] std::uint64_t Value(std::string_view key) const {
    const boost::json::object* values = Part("values");
    return values == nullptr ? 0 : http::JsonNumber(*values, key);
  }
  [[nodiscard]] std::optional<WallTime> Time(std::string_view key) const {
    return ParseGoTime(http::JsonText(entry_, key)).value_or(std::nullopt);
  }

 private:
  [[nodiscard]] const boost::json::object* Part(std::string_view key) const {
    const boost::json::value* part = entry_.if_contains(key);
    return part == nullptr ? nullptr : part->if_object();
  }

  boost::json::object entry_;
};

// The document is not parsed as a whole. It has several entries for each shard, and it is invalid
// JSON if a database name has a control character, because the top-level keys use Go escapes.
template <typename Visit>
void ForEachStatistic(std::string_view text, std::string_view name, const Visit& visit) {
  const std::string start = std::string(kStatisticStart).append(name).append("\"");
  for (std::size_t at = text.find(start); at != std::string_view::npos;
       at = text.find(start, at + 1)) {
    visit(Statistic(text.substr(at)));
  }
}

/// Returns whether the text is a data node's complete /debug/vars. Either an `hh` or an `httpd`
/// entry identifies a data node; one that has left a cluster omits `httpd` until it restarts.
bool IsWholeDocument(std::string_view debug_vars) {
  const std::string_view text = debug_vars.substr(0, debug_vars.find_last_not_of("\r\n ") + 1);
  return text.starts_with('{') && text.ends_with("\n}") &&
         (text.find(R"({"name":"hh")") != std::string_view::npos ||
          text.find(R"({"name":"httpd")") != std::string_view::npos);
}

void ReadShardCounters(std::string_view text, NodeStatistics* out) {
  const auto read = [&](std::string_view name, const auto& set) {
    ForEachStatistic(text, name, [&](const Statistic& entry) {
      if (const auto id = ParseUnsigned(entry.Tag("id"))) set(entry, out->shards[ShardId(*id)]);
    });
  };
  read("shard", [](const Statistic& entry, ShardCounters& shard) {
    shard.requests = entry.Value("writeReq");
    shard.stored = entry.Value("writeReqOk");
    shard.engine_errors = entry.Value("writeReqErr");
    shard.fields_created = entry.Value("fieldsCreate");
    shard.points = entry.Value("writePointsOk");
    shard.indexed_series = entry.Value("seriesCreate");
    shard.is_index_shared = entry.Tag("indexType") == "inmem";
    shard.is_internal = entry.Tag("database") == kMonitorDatabaseName;
  });
  read("tsm1_wal", [](const Statistic& entry, ShardCounters& shard) {
    shard.log_errors = entry.Value("writeErr");
    shard.log_writes = entry.Value("writeOk");
  });
  read("tsm1_filestore", [](const Statistic& entry, ShardCounters& shard) {
    shard.file_bytes = entry.Value("diskBytes");
    shard.files = entry.Value("numFiles");
  });
  read("tsm1_cache", [](const Statistic& entry, ShardCounters& shard) {
    shard.cache_bytes = entry.Value("memBytes");
    // A type conflict raises both writeErr and writeDropped, and is not a fault of the cache.
    const std::uint64_t errors = entry.Value("writeErr");
    shard.cache_errors = errors - std::min(errors, entry.Value("writeDropped"));
  });
}

void ReadNodeCounters(std::string_view text, NodeStatistics* out) {
  ForEachStatistic(text, "database", [&](const Statistic& entry) {
    const std::string database = entry.Tag("database");
    const std::uint64_t series = entry.Value("numSeries");
    out->database_series[database] = series;
    if (database != kMonitorDatabaseName) out->series += series;
  });
  ForEachStatistic(text, "write", [&](const Statistic& entry) {
    out->points_offered += entry.Value("pointReqLocal");
    out->points_undelivered += entry.Value("pointReqHH");
    out->write_errors += entry.Value("writeError");
    out->write_timeouts += entry.Value("writeTimeout");
  });
  ForEachStatistic(text, "coordinator", [&](const Statistic& entry) {
    out->points_offered += entry.Value("writeShardPointsReq");
    out->write_errors += entry.Value("writeShardFail");
  });
  ForEachStatistic(text, "hh", [&](const Statistic& entry) {
    out->handoff_writes += entry.Value("writeShardReq");
  });
  ForEachStatistic(text, "queryExecutor", [&](const Statistic& entry) {
    out->queries += entry.Value("queriesFinished");
    out->query_nanos += entry.Value("queryDurationNs");
  });
  constexpr std::string_view kSystem = "\n\"system\": ";
  if (const std::size_t at = text.find(kSystem); at != std::string_view::npos) {
    const Statistic system(text.substr(at + kSystem.size()));
    out->clock = system.Time("currentTime");
    out->started = system.Time("started");
  }
}

}  // namespace

Result<QueueList> ParseHandoffQueues(std::string_view debug_vars) {
  if (!IsWholeDocument(debug_vars)) {
    return Fail(ErrorCode::kCorrupt, "the response is not the statistics of a data node");
  }
  QueueList queues;
  bool are_all_named = true;
  ForEachStatistic(debug_vars, "hh_processor", [&](const Statistic& entry) {
    const auto node = ParseUnsigned(entry.Tag("node"));
    const auto shard = ParseUnsigned(entry.Tag("shardID"));
    are_all_named = are_all_named && node && shard;
    queues[{NodeId(node.value_or(0)), ShardId(shard.value_or(0))}] = {
        .succeeded = entry.Value("writeNodeReq"),
        .failed = entry.Value("writeNodeReqFail"),
        .dropped = entry.Value("writeDropped") + entry.Value("writeBlocked"),
        .bytes_written = entry.Value("bytesWritten"),
        .bytes_read = entry.Value("bytesRead"),
        .disk_bytes = entry.Value("queueBytes")};
  });
  if (!are_all_named) {
    return Fail(ErrorCode::kCorrupt, "a handoff queue lacks its node or shard id");
  }
  return queues;
}

Result<NodeStatistics> ParseNodeStatistics(std::string_view debug_vars) {
  auto queues = ParseHandoffQueues(debug_vars);
  if (!queues) return tl::unexpected(queues.error());
  NodeStatistics statistics{{HandoffQueues::State::kListed, std::move(*queues), ""}};
  ReadShardCounters(debug_vars, &statistics);
  ReadNodeCounters(debug_vars, &statistics);
  return statistics;
}

}  // namespace almanac::datanode
