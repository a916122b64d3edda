// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A cache that the operations of one task share: file indexes, small files and the results of merge
// joins. Losing it costs only time.
//
// Layer: server/shards.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "base/digest.h"
#include "base/strong_id.h"
#include "server/shards/copies/known_file.h"
#include "server/shards/copies/shard_copies.h"

namespace almanac::server::copies {

/// A result of a merge join: every value in certain files of one copy is also in another copy.
struct Containment {
  std::set<Digest> contents;  ///< The digests of the contained files.
  bool is_total = false;      ///< True if those are all files of their copy.
  std::string node;           ///< The node that has the containing copy.
  std::map<tsm::FileName, Digest> within;
};

struct TaskMemory {
  ShardId shard;
  std::map<std::string, KnownFiles> files{};  ///< Each node's files, from its last scan.
  std::deque<Containment> findings{};         ///< The newest first.

  /// Attaches to `file` the cached bytes and tombstones of any file with the same content, from any
  /// node.
  void Attach(KnownFile& file) const;
  void Note(Containment finding);
  /// Returns how many of the first files of `ours` are known to be contained in `theirs`, the files
  /// on `node`. With `is_proof`, a result counts only if the containing files still exist.
  /// Otherwise it also counts if they have been compacted since.
  [[nodiscard]] std::size_t CountContained(const KnownFiles& ours, const std::string& node,
                                           const KnownFiles& theirs, bool is_proof) const;
  /// Discards what is known about the node's copy. Call it before that copy is replaced.
  void Forget(const std::string& node);
};

/// Holds the caches of the tasks that are between two operations. Thread-safe.
class IdleTasks {
 public:
  /// Returns the task's cache. It is empty unless the task's last operation was on the same shard.
  [[nodiscard]] TaskMemory Resume(Progress& progress, ShardId shard);
  void Suspend(Progress& progress, TaskMemory memory);
  /// Frees the cached files of the task that has been idle longest. Returns false if none is idle.
  bool DropOldest();

 private:
  std::mutex mutex_;
  std::deque<std::weak_ptr<TaskMemory>> idle_;
};

}  // namespace almanac::server::copies
