// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A cache that the operations of one task share: file indexes, small files and the results of merge
// joins. Losing it costs only time.
//
// Layer: supervisor/copies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/digest.h"
#include "base/strong_id.h"
#include "supervisor/copies/known_file.h"
#include "supervisor/copies/shard_copies.h"

namespace almanac::supervisor::copies {

/// The first files of a copy at one time.
class FilePrefix {
 public:
  FilePrefix() = default;
  /// The first `count` of `files`.
  FilePrefix(const KnownFiles& files, std::size_t count);

  [[nodiscard]] bool Has(const KnownFile& file) const { return contents_.contains(file.content); }
  /// Returns how many of the first `files` are among these.
  [[nodiscard]] std::size_t CountSame(const KnownFiles& files) const;
  /// The same for later `files` of the same copy, but it also counts what compactions have made
  /// from these files alone. A compaction names its output after its last input.
  [[nodiscard]] std::size_t CountDerived(const KnownFiles& files) const;

  struct Extent {
    std::uint64_t bytes = 0;
    std::uint64_t values_max = 0;
  };
  /// Of those among these files that have a later generation.
  [[nodiscard]] Extent After(std::uint64_t generation) const;

 private:
  struct Generation {
    std::uint64_t last_sequence = 0;
    Extent extent;
  };

  std::set<Digest> contents_;
  std::map<std::uint64_t, Generation> generations_;  ///< Those whose files are all among these.
};

/// A result of a merge join: every value in certain files of one copy is also in another copy.
struct Containment {
  FilePrefix files;       ///< The contained ones.
  bool is_total = false;  ///< True if those are all files of their copy.
  std::string origin;     ///< The node that has them.
  std::string node;       ///< The node that has the containing copy.
  std::map<tsm::FileName, Digest> within;
};

/// Where the next tail begins.
struct TailMark {
  std::uint64_t generation = 0;  ///< The last that the destination has.
  std::int64_t since = 0;
};

/// What the task has sent from one copy to another, by uploads and merges. It proves nothing.
struct Delivery {
  TailMark mark;
  FilePrefix files;               ///< The source's, at the last upload or comparison.
  std::int64_t known_until = 0;   ///< As in LastScan, for `files`.
  Instant read_at;                ///< The destination lacks what has reached the source since.
  std::uint64_t tail_values = 0;  ///< What tails have sent after `files`.
  bool was_large = false;  ///< The last comparison had so much to send that a scan of it is slow.
  bool is_outrun = false;  ///< Too much has reached it for a tail.
};

struct TaskMemory {
  ShardId shard;
  std::map<std::string, KnownFiles> files{};  ///< Each node's files, from its last scan.
  std::deque<Containment> findings{};         ///< The newest first.
  /// By source and destination.
  std::map<std::pair<std::string, std::string>, Delivery> deliveries{};
  /// By node: the digest of the small copy that the task has uploaded, until it writes to that
  /// copy.
  std::map<std::string, Digest> small_uploads{};
  /// The digests of two copies in which a join has found no difference, the lower one first.
  std::set<std::pair<Digest, Digest>> equal_copies{};
  std::set<Digest> checked{};  ///< The files whose blocks have all passed their checksums.

  /// Null if nothing was sent.
  [[nodiscard]] Delivery* FindDelivery(const std::string& source, const std::string& destination);

  /// Attaches to `file` the cached bytes and tombstones of any file with the same content, from any
  /// node.
  void Attach(KnownFile& file) const;
  void Note(Containment finding);
  /// Returns how many of the first files of `ours`, the source's, are known to be contained in
  /// `theirs`. With `is_proof`, a result counts only if all those files still exist. Otherwise it
  /// also counts if they have been compacted since.
  [[nodiscard]] std::size_t CountContained(const Pair& pair, const KnownFiles& ours,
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

}  // namespace almanac::supervisor::copies
