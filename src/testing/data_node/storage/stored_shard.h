// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One copy of a shard on a fake data node: a cache with its log, flushed TSM files with their
// tombstones, and an index. The directory is `<data>/<database>/<policy>/<id>`, as on a real node.
//
// Layer: testing.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/strong_id.h"
#include "testing/data_node/settings.h"
#include "testing/data_node/storage/shard_index.h"
#include "tsm/tar.h"

namespace almanac::testing {

struct ShardPlace {
  ShardId id;
  std::string database;
  std::string policy;

  /// Relative to the data directory.
  [[nodiscard]] std::string Path() const {
    return database + "/" + policy + "/" + std::to_string(id.value());
  }
};

/// The points that DELETE, DROP SERIES or DROP MEASUREMENT removes.
struct PointDeletion {
  std::string measurement;
  std::map<std::string, std::string> tags{};
  tsm::TimeRange times{};
};

/// The disk counts as full while the data directory has a file named `full`. While it has a file
/// `cut-streams` with a number, every tar ends validly after that many TSM files. While it has a
/// file `writes-in-flight` with a number, that many writes with new fields have yet to reach the
/// cache. A file `drops-write` in the shard's directory makes it drop the next write into an
/// empty cache.
///
/// Thread-compatible.
class StoredShard {
 public:
  /// The directory holds a shard if it has this file, the write-ahead log.
  static constexpr std::string_view kLogFile = "_00001.wal";

  /// Loads what the directory holds. `settings`, `files` and `clock` outlive the shard.
  StoredShard(ShardPlace place, const DataNodeSettings& settings, FileSystem& files,
              const Clock& clock);

  /// kRejected if points were dropped for a type conflict, or because their only field is named
  /// `time`. The series of the latter are still indexed. On a full disk the write fails, but its
  /// points stay in the cache, and the log stays broken until a restart.
  [[nodiscard]] Status Write(const std::vector<Point>& points);
  /// How long the next Backup() takes: seconds if it has work and the node has a file `slow`.
  [[nodiscard]] Duration FlushTime() const;
  /// Flushes the cache, and returns a tar of the files modified after `since`.
  [[nodiscard]] Result<std::string> Backup(std::int64_t since);
  /// Takes the shard's TSM files from a tar, and ignores tombstones and other paths. They replace
  /// files of the same name. A tar that is cut between two files counts as complete.
  [[nodiscard]] Status Restore(std::string_view tar);
  /// As if reading the directory had failed when the shard opened. The next flush then overwrites
  /// the first file, and Restore() finds the files again.
  void MissFiles() { flushed_.clear(); }
  [[nodiscard]] Status Delete(const PointDeletion& deletion);
  /// Merges files, if there are many of one level or tombstones that are a second old. As on a real
  /// node, a file `do_not_compact` in the directory prevents that.
  [[nodiscard]] Status Compact();

  /// The values that queries see.
  [[nodiscard]] KeyedValues Query() const;
  [[nodiscard]] ShardIndex& index() { return index_; }
  [[nodiscard]] const ShardIndex& index() const { return index_; }
  [[nodiscard]] const ShardPlace& place() const { return place_; }
  [[nodiscard]] std::uint64_t Size() const;
  [[nodiscard]] WallTime LastModified() const;
  [[nodiscard]] bool is_cold() const { return cache_.empty() && flushed_.size() <= 1; }
  /// Successful writes since the shard was opened. Restore() opens it again.
  [[nodiscard]] std::uint64_t log_writes() const { return log_writes_; }
  /// The same since the node started or created the shard.
  [[nodiscard]] std::uint64_t writes() const { return writes_; }
  /// Counts the log that the shard has read when it opened as one write.
  [[nodiscard]] std::uint64_t cache_writes() const {
    return log_writes_ + log_errors_ + (has_replayed_log_ ? 1 : 0);
  }
  [[nodiscard]] std::uint64_t log_bytes() const { return log_bytes_; }
  /// A real node counts the log that it has found twice, until its next flush.
  [[nodiscard]] std::uint64_t doubled_log_bytes() const { return doubled_log_bytes_; }
  [[nodiscard]] std::uint64_t fields_created() const { return fields_created_; }
  [[nodiscard]] std::uint64_t writes_in_flight() const;
  [[nodiscard]] std::uint64_t log_errors() const { return log_errors_; }
  [[nodiscard]] std::uint64_t points_written() const { return points_written_; }
  /// The log stands in for the cache's size.
  [[nodiscard]] std::uint64_t cache_bytes() const {
    return cache_.empty() ? 0 : std::max<std::uint64_t>(log_bytes_, 1);
  }
  [[nodiscard]] std::uint64_t file_bytes() const {
    return Size() - log_bytes_ - doubled_log_bytes_;
  }
  [[nodiscard]] std::uint64_t file_count() const;

 private:
  struct Flushed {
    std::uint64_t size = 0;
    std::int64_t modified = 0;
  };

  [[nodiscard]] std::string PathOf(const tsm::FileName& name) const;
  void ReadDirectory();
  [[nodiscard]] Status CheckSpace() const;
  [[nodiscard]] Status Flush();
  [[nodiscard]] Status Put(const tsm::FileName& name, std::string_view bytes);
  [[nodiscard]] Status SaveTime(std::string_view name, std::int64_t time);
  [[nodiscard]] Status RewriteLog();
  [[nodiscard]] tsm::Tombstones TombstonesOf(tsm::FileName name) const;
  [[nodiscard]] Status Read(const tsm::FileName& name, KeyedValues* out) const;
  [[nodiscard]] KeyedValues AllValues() const;
  [[nodiscard]] std::vector<tsm::FileName> PlanCompaction() const;

  const ShardPlace place_;
  const std::string directory_;
  const std::string full_mark_;
  const std::string slow_mark_;
  const std::string cut_mark_;
  const std::string in_flight_mark_;
  FileSystem& files_;
  const Clock& clock_;
  ShardIndex index_;
  std::map<tsm::FileName, Flushed> flushed_;  ///< With the tombstone files.
  KeyedValues cache_;
  std::uint64_t log_bytes_ = 0;
  std::uint64_t doubled_log_bytes_ = 0;
  std::uint64_t log_writes_ = 0;
  std::uint64_t writes_ = 0;
  std::uint64_t fields_created_ = 0;
  std::uint64_t log_errors_ = 0;
  std::uint64_t points_written_ = 0;
  std::int64_t written_at_ = 0;
  Instant deleted_at_;
  /// Backup number n needs to create the directory `n.tmp`. Opening the shard resets both.
  std::uint64_t backups_ = 0;
  std::set<std::string> directories_;
  bool is_log_broken_ = false;
  bool has_replayed_log_ = false;
};

/// Whether `bytes` are a tar with its end mark.
[[nodiscard]] bool IsWholeTar(std::string_view bytes);

}  // namespace almanac::testing
