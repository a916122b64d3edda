// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the operations of one task pass on to each other: indexes, small files and the findings of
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

/// A join found each value of some files of one copy in another copy.
struct Containment {
  std::set<Digest> contents;  ///< Of those files.
  bool is_total = false;      ///< They were all files of their copy.
  std::string node;           ///< Of the other copy.
  std::map<tsm::FileName, Digest> within;
};

struct TaskMemory {
  ShardId shard;
  std::map<std::string, KnownFiles> files{};  ///< By node, from the last pass.
  std::deque<Containment> findings{};         ///< The newest first.

  /// Gives `file` what the task keeps of a file with the same content, on any node.
  void Attach(KnownFile& file) const;
  void Note(Containment finding);
  /// How many of the first files of `ours` are known to be contained in `theirs`, the files on
  /// `node`. A proof relies only on files that are still there, not on their compacted successors.
  [[nodiscard]] std::size_t CountContained(const KnownFiles& ours, const std::string& node,
                                           const KnownFiles& theirs, bool is_proof) const;
  /// The node's copy is about to be replaced.
  void Forget(const std::string& node);
};

/// The memories of the tasks that are between two operations. Thread-safe.
class IdleTasks {
 public:
  /// Empty unless the last operation with `progress` was on the same shard.
  [[nodiscard]] TaskMemory Resume(Progress& progress, ShardId shard);
  void Suspend(Progress& progress, TaskMemory memory);
  /// Empties the memory that has waited longest. False if there is none.
  bool DropOldest();

 private:
  std::mutex mutex_;
  std::deque<std::weak_ptr<TaskMemory>> idle_;
};

}  // namespace almanac::server::copies
