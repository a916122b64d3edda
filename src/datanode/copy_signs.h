// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the counters of a copy show about how its node has opened it. A node hides its I/O errors:
// it can open a copy without its files or without its write-ahead log, and report nothing.
//
// Layer: datanode. Pure.
#pragma once

#include <cstdint>

#include "datanode/handoff.h"

namespace almanac::datanode {

/// What the leader has recorded about the files of one copy (model::NodeDisk).
struct FileHistory {
  std::int64_t started = 0;  ///< StartOf() the process that the record describes.
  bool has_had_files = false;
  bool is_unloaded = false;  ///< That process has opened the copy without its files.
};

/// Reopening a copy resets the write counter of its write-ahead log, but not that of the shard.
[[nodiscard]] inline bool WasReopened(const ShardCounters& counters) {
  return counters.stored > counters.log_writes;
}

/// Whether the node found entries in the copy's write-ahead log when it opened or created the copy.
/// False can also mean that writes in flight hide them.
[[nodiscard]] bool HasReplayedLog(const ShardCounters& counters);

/// False only if the counters rule that out. It holds for a copy that was not reopened.
[[nodiscard]] bool MayHaveReplayedLog(const ShardCounters& counters);

/// Whether only a later reading can tell if a copy without files has replayed a log.
[[nodiscard]] bool IsReplayUnclear(const ShardCounters& counters);

/// Whether the copy's write-ahead log has points that never entered the cache.
[[nodiscard]] bool HasUnloadedLog(const ShardCounters& counters);

/// Whether the node has opened the copy without its files, which a flush would overwrite. Without
/// the history, such a copy looks like one that was never flushed.
[[nodiscard]] bool HasUnloadedFiles(const FileHistory& history, const NodeStatistics& statistics,
                                    ShardId shard);

/// Whether the counters leave it unclear that the node has loaded all of the copy. Only reopening
/// the copy removes that uncertainty.
[[nodiscard]] bool MayBePartlyLoaded(const ShardCounters& counters);

}  // namespace almanac::datanode
