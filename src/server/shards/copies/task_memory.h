// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A cache that the operations of one task share: file indexes, small files and the results of merge
// joins. Losing it costs only time.
//
// Layer: server/shards.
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

/// Where the next tail begins.
struct TailMark {
  std::uint64_t generation = 0;  ///< The last that the destination has.
  std::int64_t since = 0;
};

/// What the task has sent from one copy to another, by uploads and merges. It proves nothing.
struct Delivery {
  TailMark mark;
  std::set<Digest> contents;     ///< The source's files at the last upload or comparison.
  std::int64_t known_until = 0;  ///< As in LastScan, for `contents`.
  Instant read_at;               ///< The destination lacks what has reached the source since.
  bool is_outrun = false;        ///< Too much has reached it for a tail.

  /// Returns how many of the first `files` of the source have been sent.
  [[nodiscard]] std::size_t CountSent(const KnownFiles& files) const;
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
