// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/copy_signs.h"

#include "datanode/data_node_rpc.h"

namespace almanac::datanode {
namespace {

/// Between flushes, a node closes a segment of a log only once it is larger than this.
constexpr std::uint64_t kLogSegmentBytes = 10 << 20;

}  // namespace

// A write counts in `requests`, then in `cache_writes`, and last in `stored`. A replayed entry
// counts only in `cache_writes`, so each write that has yet to reach the cache hides one.
bool HasReplayedLog(const ShardCounters& counters) {
  const bool has_found_log = counters.files == 0 && counters.old_log_bytes > 0 &&
                             counters.old_log_bytes <= kLogSegmentBytes;
  return counters.cache_writes > counters.requests ||
         (has_found_log && counters.cache_writes > counters.stored + counters.log_errors);
}

bool MayHaveReplayedLog(const ShardCounters& counters) {
  return HasReplayedLog(counters) || (counters.cache_writes > counters.stored &&
                                      (counters.old_log_bytes > 0 || counters.files > 0));
}

// The node reads `requests` first, so a write in between can pass for a replayed entry.
bool IsReplayUnclear(const ShardCounters& counters) {
  return counters.files == 0 && MayHaveReplayedLog(counters) &&
         (!HasReplayedLog(counters) || counters.old_log_bytes == 0);
}

bool HasUnloadedLog(const ShardCounters& counters) {
  return counters.cache_writes == 0 && counters.log_bytes > kBytesWithoutAPointMax;
}

bool HasUnloadedFiles(const FileHistory& history, const NodeStatistics& statistics, ShardId shard) {
  if (!statistics.is_listed()) return history.is_unloaded;
  const ShardCounters* counters = statistics.Find(shard);
  if (counters == nullptr || WasReopened(*counters)) return false;
  if (StartOf(statistics) == history.started) return history.is_unloaded;
  // A copy that was created after the node's start has fields_created > 0 once it holds points.
  return history.has_had_files && counters->files == 0 && counters->fields_created == 0;
}

bool MayBePartlyLoaded(const ShardCounters& counters) {
  if (WasReopened(counters)) return false;
  // A copy that was loaded from disk and then written can have a file from a later flush, whether
  // or not the node has loaded the earlier files.
  const bool is_loaded_and_written = HasReplayedLog(counters)
                                         ? counters.points > 0 || counters.cache_bytes > 0
                                         : counters.points > 0 && counters.fields_created == 0;
  return counters.files == 0 ? counters.fields_created == 0 || HasReplayedLog(counters)
                             : is_loaded_and_written || HasUnloadedLog(counters);
}

}  // namespace almanac::datanode
