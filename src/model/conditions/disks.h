// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Records which disk each data node runs on. The leader identifies a disk by a number that it
// writes to it, the *epoch* (census/disk_identity.h). When a node appears on another disk, each
// shard copy that it owns becomes *displaced*: the copy's points are on the previous disk.
//
// Layer: model. Plain values.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/digest.h"
#include "model/jobs/shard_commands.h"

namespace almanac::model {

class Cluster;
struct PrivateState;

/// How a node's current disk relates to the recorded one. The numbers are part of the stored
/// format.
enum class DiskKind : std::uint32_t {
  kSame = 1,
  kLostLog = 2,  ///< The same disk without its write-ahead logs, so unflushed writes are lost.
  kNew = 3,      ///< It holds only what was written since the node started.
  kOld = 4,      ///< The node has used it before, so it may hold points that were deleted since.
  kForeign = 5,  ///< It has the disk marker of another node or cluster.
};

struct DisplacedCopy {
  ShardId shard{};
  /// The copy is valid again if the disk with this epoch returns. It is 0 if no disk can make the
  /// copy valid, because another owner has served the shard since.
  std::uint64_t epoch = 0;
  friend bool operator==(const DisplacedCopy&, const DisplacedCopy&) = default;
};

struct NodeDisk {
  NodeId node{};
  std::uint64_t epoch = 0;
  DiskKind kind = DiskKind::kSame;         ///< Its kind at the last change of disk.
  std::vector<DisplacedCopy> displaced{};  ///< Sorted by shard id.
  std::int64_t log_lost_at = 0;            ///< When kLostLog was last recorded; Unix nanoseconds.
  ShardId log_lost_shard{};                ///< The newest shard at that time.
  // The next three fields exist from feature level kDatabaseMoves on. A node can open a copy
  // without its files, and then reports it like a copy that was never flushed. Only these fields
  // tell the two cases apart.
  std::int64_t started = 0;         ///< When the node's process started, by the node's clock.
  std::vector<ShardId> flushed{};   ///< The copies that have files; sorted.
  std::vector<ShardId> unloaded{};  ///< The copies that it opened without their files; sorted.
  // From feature level kEvidence on; 0 if no entry of that level has recorded such a change.
  LogIndex changed_in{};   ///< The last entry that recorded another disk or a lost log.
  LogIndex log_lost_in{};  ///< The last entry that recorded a lost log.

  /// Null unless the node's copy of that shard is displaced.
  [[nodiscard]] const DisplacedCopy* Find(ShardId shard) const;
  /// If true, the disk's files are merged into other copies only with an operator's consent.
  [[nodiscard]] bool may_hold_deleted_points() const { return kind >= DiskKind::kOld; }
};

struct Disks {
  std::vector<NodeDisk> nodes{};  ///< Sorted by node id.

  /// Returns null if the leader has not recorded any disk of the node yet.
  [[nodiscard]] const NodeDisk* Find(NodeId node) const;
  [[nodiscard]] bool IsDisplaced(ShardId shard, NodeId node) const;
};
[[nodiscard]] Digest StateDigest(const Disks& disks);

/// The reference lives as long as the argument.
[[nodiscard]] const Disks& DisksOf(const PrivateState& state);
[[nodiscard]] const Disks& DisksOf(const Cluster& cluster);

/// "same", "lost-log", "new", "old" or "foreign".
[[nodiscard]] std::string_view Name(DiskKind kind);

/// Records the epoch of the marker that the leader has just created on a node's disk. If the node
/// has changed its disk, the same log entry records its copies as displaced. The command is
/// rejected unless `previous` is the recorded epoch.
struct RecordDisk {
  static constexpr int kType = 1085;
  static constexpr std::string_view kName = "RecordDisk";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDiskEpochs;
  NodeId node{};
  std::uint64_t previous = 0;
  std::uint64_t epoch = 0;
  DiskKind kind = DiskKind::kSame;
  std::uint64_t shown = 0;  ///< The epoch that was found on the disk, or 0 if it had none.
};

/// Updates which of a node's copies have files. Rejected unless `epoch` is that of the node's disk.
struct NoteFiles {
  static constexpr int kType = 1087;
  static constexpr std::string_view kName = "NoteFiles";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDatabaseMoves;
  NodeId node{};
  std::uint64_t epoch = 0;
  std::int64_t started = 0;
  std::vector<ShardId> added{};     ///< Added to NodeDisk::flushed.
  std::vector<ShardId> removed{};   ///< Removed from NodeDisk::flushed.
  std::vector<ShardId> unloaded{};  ///< Replaces NodeDisk::unloaded.
};

struct NamedCopy {
  ShardId shard{};
  NodeId node{};
};

/// Resolves displaced copies. If `job` has tasks, the job starts, the destination of each refill
/// stops being an owner, and the outcome's value is the job's id. The command is rejected if the
/// source of a refill is itself displaced.
struct SettleCopies {
  static constexpr int kType = 1086;
  static constexpr std::string_view kName = "SettleCopies";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDiskEpochs;
  StartJob job{};
  /// These copies stop being displaced, because their shards had no points to lose.
  std::vector<NamedCopy> sound{};
  /// These copies stay displaced even if their previous disks return.
  std::vector<NamedCopy> outdated{};
};

}  // namespace almanac::model
