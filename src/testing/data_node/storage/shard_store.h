// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The shards of a fake data node, with the locks of a real one.
//
// Layer: testing.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "testing/data_node/effects.h"
#include "testing/data_node/storage/stored_shard.h"

namespace almanac::testing {

/// An upload locks its shard. If a shard is created or removed once the upload has lasted a second,
/// the whole store stays locked until the upload ends. Confined to the node's loop.
class ShardStore {
 public:
  using Done = std::function<void(Status)>;
  /// The shard is null if the node has none.
  using ShardTask = std::function<void(StoredShard*)>;

  /// The arguments outlive the store.
  ShardStore(const DataNodeSettings& settings, DataNodeEffects& effects)
      : settings_(settings), effects_(effects), files_(effects.files()) {}

  /// Loads the shards and starts the compactions. A shard with the file `index/0/MANIFEST` fails to
  /// open: it is not listed, read, written, created or removed, but Wipe() deletes it. If the data
  /// directory has a file `unread-directory`, the shards that open next, here or after an upload,
  /// miss their files, and that file is removed.
  void Open();
  /// Ignores the locks.
  [[nodiscard]] const std::map<ShardId, StoredShard>& shards() const { return shards_; }

  /// Runs `task` as soon as the store is not locked.
  void WhenUnlocked(Task task);
  /// Runs `task` as soon as no shard is locked.
  void WhenIdle(Task task);
  /// Runs `task` as soon as neither the store nor this shard is locked.
  void WithShard(ShardId id, ShardTask task);

  /// Creates a missing shard. Without a database or a policy, it drops the points instead, and
  /// succeeds. Every point must be valid.
  void Write(const ShardPlace& place, std::vector<Point> points, Done done);
  void Create(const ShardPlace& place, Done done);
  /// Locks the shard until EndUpload(); kNotFound if the node has none.
  void BeginUpload(ShardId id, Done done);
  /// Whether the disk has space for an upload of that size. The file `size` in the data directory
  /// limits the bytes of all shards. An upload that does not fit fills the disk until its shard is
  /// removed.
  [[nodiscard]] bool TakesUpload(ShardId id, std::size_t bytes);
  [[nodiscard]] Status EndUpload(ShardId id, std::string_view tar);
  /// Takes time for each series that no other shard of the database has. Shards that begin to use
  /// such a series meanwhile lose it from their index.
  /// Alone, but not `with_its_policy`, a shard fails to go if an upload has begun.
  void Remove(ShardId id, Done done, bool with_its_policy = false);
  void Wipe();

 private:
  [[nodiscard]] std::string DirectoryOf(const ShardPlace& place) const;
  [[nodiscard]] bool IsDamaged(const ShardPlace& place) const;
  [[nodiscard]] Status MakeShard(const ShardPlace& place);
  void Load(const ShardPlace& place);
  [[nodiscard]] bool TakeUnreadMark();
  void When(std::function<bool()> is_ready, Task task);
  /// For creating or removing a shard.
  void WhenChangeable(ShardId id, Task task);
  void RemoveNow(ShardId id, const Done& done);
  void Compact();

  const DataNodeSettings& settings_;
  DataNodeEffects& effects_;
  FileSystem& files_;
  std::map<ShardId, StoredShard> shards_;
  std::map<ShardId, Instant> uploads_;  ///< When each began.
  bool is_locked_ = false;
  ShardId overflowed_;          ///< The remains of its upload fill the disk.
  std::set<ShardId> unopened_;  ///< The disk was full when the node started.
  std::vector<std::pair<std::function<bool()>, Task>> waiting_;
};

}  // namespace almanac::testing
