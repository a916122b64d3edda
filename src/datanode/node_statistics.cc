// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/node_statistics.h"

#include <algorithm>

#include <boost/json.hpp>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "datanode/fixed_texts.h"
#include "datanode/marker.h"
#include "http/json.h"

namespace almanac::datanode {
namespace {

/// Bounds the text parsed for one entry, which takes about 500 bytes plus its file paths.
constexpr std::size_t kStatisticBytesMax = 16384;
constexpr std::string_view kStatisticStart = R"({"name":")";
constexpr std::string_view kSystemStart = "\n\"system\": ";

/// One entry of the document. Empty if it is malformed.
class Statistic {
 public:
  explicit Statistic(std::string_view text) {
    auto entry = http::ReadFirstJson(text.substr(0, kStatisticBytesMax), {});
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

bool IsOwnDatabase(const std::string& database) {
  return database == kMonitorDatabaseName || database == kMarkerDatabase;
}

void ReadShardCounters(std::string_view name, const Statistic& entry, ShardCounters& shard) {
  if (name == "shard") {
    shard.requests = entry.Value("writeReq");
    shard.stored = entry.Value("writeReqOk");
    shard.engine_errors = entry.Value("writeReqErr");
    shard.fields_created = entry.Value("fieldsCreate");
    shard.points = entry.Value("writePointsOk");
    shard.rejected = entry.Value("writePointsDropped");
    shard.indexed_series = entry.Value("seriesCreate");
    shard.is_index_shared = entry.Tag("indexType") == "inmem";
    shard.database = entry.Tag("database");
    shard.policy = entry.Tag("retentionPolicy");
    shard.is_internal = IsOwnDatabase(shard.database);
  } else if (name == "tsm1_wal") {
    shard.log_errors = entry.Value("writeErr");
    shard.log_writes = entry.Value("writeOk");
    shard.old_log_bytes = entry.Value("oldSegmentsDiskBytes");
    shard.log_bytes = shard.old_log_bytes + entry.Value("currentSegmentDiskBytes");
  } else if (name == "tsm1_filestore") {
    shard.file_bytes = entry.Value("diskBytes");
    shard.files = entry.Value("numFiles");
  } else {
    shard.cache_bytes = entry.Value("memBytes");
    shard.cache_writes = entry.Value("writeOk");
    // A type conflict raises both writeErr and writeDropped, and is not a fault of the cache.
    const std::uint64_t errors = entry.Value("writeErr");
    shard.cache_errors = errors - std::min(errors, entry.Value("writeDropped"));
  }
}

void ReadNodeCounters(std::string_view name, std::string_view text, NodeStatistics* out) {
  if (name == "database") {
    const Statistic entry(text);
    const std::string database = entry.Tag("database");
    const std::uint64_t series = entry.Value("numSeries");
    out->database_series[database] = series;
    if (!IsOwnDatabase(database)) out->series += series;
  } else if (name == "write") {
    const Statistic entry(text);
    out->points_offered += entry.Value("pointReqLocal");
    out->points_undelivered += entry.Value("pointReqHH");
    out->write_errors += entry.Value("writeError");
    out->write_timeouts += entry.Value("writeTimeout");
  } else if (name == "coordinator") {
    const Statistic entry(text);
    out->points_offered += entry.Value("writeShardPointsReq");
    out->write_errors += entry.Value("writeShardFail");
  } else if (name == "hh") {
    out->handoff_writes += Statistic(text).Value("writeShardReq");
  } else if (name == "cq") {
    out->failed_runs += Statistic(text).Value("queryFail");
  } else if (name == "queryExecutor") {
    const Statistic entry(text);
    out->queries += entry.Value("queriesFinished");
    out->query_nanos += entry.Value("queryDurationNs");
  }
}

/// Returns whether the entry names its node and its shard.
bool ReadQueue(const Statistic& entry, QueueList* queues) {
  const auto node = ParseUnsigned(entry.Tag("node"));
  const auto shard = ParseUnsigned(entry.Tag("shardID"));
  (*queues)[{NodeId(node.value_or(0)), ShardId(shard.value_or(0))}] = {
      .succeeded = entry.Value("writeNodeReq"),
      .failed = entry.Value("writeNodeReqFail"),
      .dropped = entry.Value("writeDropped") + entry.Value("writeBlocked"),
      .bytes_written = entry.Value("bytesWritten"),
      .bytes_read = entry.Value("bytesRead"),
      .disk_bytes = entry.Value("queueBytes"),
      .writes = entry.Value("writeShardReq"),
      .points_written = entry.Value("writeShardReqPoints"),
      .points_read = entry.Value("writeNodeReqPoints")};
  return node && shard;
}

}  // namespace

// The document is not parsed as a whole. It is invalid JSON if a database name has a control
// character, because the top-level keys use Go escapes.
void StatisticsParser::Take(std::string_view text) {
  if (const std::size_t at = text.find(kSystemStart); at != std::string_view::npos) {
    const std::string_view rest = text.substr(at + kSystemStart.size());
    const Statistic system(rest.substr(0, rest.find('\n')));
    statistics_.clock = system.Time("currentTime");
    statistics_.started = system.Time("started");
  }
  if (!text.starts_with(kStatisticStart)) return;
  std::string_view name = text.substr(kStatisticStart.size());
  name = name.substr(0, name.find('"'));
  // Either entry identifies a data node. One that has left a cluster omits `httpd` until it
  // restarts.
  is_data_node_ = is_data_node_ || name == "hh" || name == "httpd";
  if (name == "hh_processor") {
    are_queues_named_ =
        ReadQueue(Statistic(text), &statistics_.handoff.queues) && are_queues_named_;
  } else if (name == "shard" || name == "tsm1_wal" || name == "tsm1_filestore" ||
             name == "tsm1_cache") {
    const Statistic entry(text);
    if (const auto id = ParseUnsigned(entry.Tag("id"))) {
      ReadShardCounters(name, entry, statistics_.shards[ShardId(*id)]);
    }
  } else {
    ReadNodeCounters(name, text, &statistics_);
  }
}

bool StatisticsParser::Add(std::string_view piece) {
  if (bytes_ == 0) is_object_ = piece.starts_with('{');
  bytes_ += piece.size();
  pending_ += piece;
  const std::string_view text = pending_;
  std::size_t taken = 0;
  for (std::size_t next = text.find(kStatisticStart, 1); next != std::string_view::npos;
       next = text.find(kStatisticStart, next + 1)) {
    Take(text.substr(taken, next - taken));
    taken = next;
  }
  if (text.size() - taken > 4 * kStatisticBytesMax) {
    Take(text.substr(taken));
    taken = text.size() - kStatisticBytesMax;
  }
  pending_.erase(0, taken);
  const std::size_t objects = statistics_.shards.size() + statistics_.handoff.queues.size() +
                              statistics_.database_series.size();
  if (bytes_ > kStatisticsBytesMax || objects > kStatisticsObjectsMax) is_too_large_ = true;
  return !is_too_large_;
}

Result<NodeStatistics> StatisticsParser::Finish() {
  if (is_too_large_) {
    return Fail(ErrorCode::kExhausted, "the page exceeds the limit of 1 GiB, or of " +
                                           std::to_string(kStatisticsObjectsMax) +
                                           " shards, handoff queues and databases");
  }
  Take(pending_);
  pending_.erase(pending_.find_last_not_of("\r\n ") + 1);
  if (!is_object_ || !is_data_node_ || !pending_.ends_with("\n}")) {
    return Fail(ErrorCode::kCorrupt, "the response is not the statistics of a data node");
  }
  if (!are_queues_named_) {
    return Fail(ErrorCode::kCorrupt, "a handoff queue lacks its node or shard id");
  }
  return std::move(statistics_);
}

Result<NodeStatistics> ParseNodeStatistics(std::string_view debug_vars) {
  StatisticsParser parser;
  parser.Add(debug_vars);
  return parser.Finish();
}

}  // namespace almanac::datanode
