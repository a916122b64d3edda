// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands by which the leader records what it observes.
//
// Layer: model. Plain values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "model/feature_level.h"

namespace almanac::model {

/// The numbers are stored.
enum class NodeCondition : std::uint32_t {
  kDown = 1,  ///< Does not respond to the leader.
  kFull = 2,  ///< Had no space for a copy. Jobs send it no more, and new groups avoid it.
};

/// An owner whose copy lacks values that another owner has.
struct IncompleteCopy {
  NodeId node{};
  std::uint64_t missing = 0;  ///< At least so many values. 0: judged by its size alone.
  friend bool operator==(const IncompleteCopy&, const IncompleteCopy&) = default;
};

/// The files that one owner had when its copy was found equal to the others.
struct VerifiedCopy {
  NodeId node{};
  std::uint64_t digest = 0;  ///< A tsm::CopyDigest.
  std::uint64_t bytes = 0;   ///< Of its TSM files and tombstone files.
  /// Each block has passed its checksum. A comparison does not check files that both copies have.
  bool is_checked = false;
  friend bool operator==(const VerifiedCopy&, const VerifiedCopy&) = default;
};

/// The result of comparing all replicas of a shard.
struct ShardVerdict {
  ShardId shard{};
  /// A hash of the owners, and of how they listed the shard before the comparison.
  std::uint64_t listings = 0;
  std::int64_t compared_at = 0;  ///< Unix nanoseconds.
  std::vector<IncompleteCopy> incomplete{};
  std::uint64_t conflicts = 0;  ///< Points with different values.
  std::string problem{};        ///< Why the replicas could not be compared; empty if they could.
  /// Owners whose index lacks series that their files have. From level kDiskEpochs on.
  std::vector<IncompleteCopy> unindexed{};
  LogIndex disks_as_of{};  ///< See evidence.h.
  /// Files with these digests hold the same values, on whichever node they are. It has every owner
  /// if the verdict is clean, rests on whole, witnessed streams of a shard at rest, and excuses no
  /// value. Otherwise it is empty. From level kDoubts on.
  std::vector<VerifiedCopy> copies{};
  /// DoubtsAsOf() before the comparison began; see doubts.h. From level kDoubts on.
  LogIndex doubts_as_of{};

  [[nodiscard]] bool is_clean() const {
    return incomplete.empty() && conflicts == 0 && problem.empty() && unindexed.empty();
  }
  friend bool operator==(const ShardVerdict&, const ShardVerdict&) = default;
};

/// Replaces the verdicts of these shards, and drops those of `forgotten`.
struct RecordVerdicts {
  static constexpr int kType = 1080;
  static constexpr std::string_view kName = "RecordVerdicts";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  std::vector<ShardVerdict> verdicts{};
  std::vector<ShardId> forgotten{};
};

/// Sets or clears a condition of a data node.
struct NoteNode {
  static constexpr int kType = 1081;
  static constexpr std::string_view kName = "NoteNode";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  NodeId node{};
  NodeCondition condition = NodeCondition::kDown;
  bool holds = false;
  std::string cause{};  ///< For the event.
};

/// What the events have reported of a data node's latest process, so that the next leader neither
/// repeats an event nor omits one.
struct NotedProcess {
  NodeId node{};
  std::int64_t started = 0;       ///< Unix nanoseconds by the node's clock, or 0 if unknown.
  std::uint64_t failed_runs = 0;  ///< Of continuous queries, since that start.
};

/// Replaces the node's NotedProcess. The other two fields are for the events.
struct NoteProcess {
  static constexpr int kType = 1095;
  static constexpr std::string_view kName = "NoteProcess";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDoubts;
  NotedProcess process{};
  bool has_restarted = false;
  /// If not 0, runs have failed, and results from this time on may be missing. Unix nanoseconds.
  std::int64_t gap_since = 0;
};

/// A leader proposes this if it is not the one that was noted last.
struct NoteLeader {
  static constexpr int kType = 1082;
  static constexpr std::string_view kName = "NoteLeader";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  RaftId leader{};
};

/// The numbers are stored.
enum class ShardPresence : std::uint32_t {
  kWritten = 1,  ///< An owner has listed a copy.
  kLost = 2,     ///< Then no owner listed one. A new write does not end this.
  kGivenUp = 3,  ///< The operator has accepted the loss.
};

/// What a data node's listing cannot tell: it omits a lost shard like one that was never written.
struct ShardNote {
  ShardId shard{};
  ShardPresence presence = ShardPresence::kWritten;
  /// Of the largest copy, within a factor of two. Once lost, twice the least size of a copy that
  /// has returned with its files.
  std::uint64_t bytes = 0;
  /// Its files were last modified then; once lost, before then. Unix nanoseconds on a data node.
  std::int64_t modified_at = 0;
  /// Handoff for it was dropped, and no later comparison has found its replicas equal.
  bool has_dropped_handoff = false;
  std::uint64_t new_bytes = 0;  ///< Like `bytes`, of what has been written since the loss.
  /// The owners that may lack writes, until a repair or a comparison has examined their copies.
  /// Sorted. From level kEvidence on.
  std::vector<NodeId> missed_by{};
  friend bool operator==(const ShardNote&, const ShardNote&) = default;
};

/// Replaces the notes on these shards, and drops those of `forgotten`. A shard that was given up
/// does not become lost again.
struct NoteShards {
  static constexpr int kType = 1083;
  static constexpr std::string_view kName = "NoteShards";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardNotes;
  std::vector<ShardNote> notes{};
  std::vector<ShardId> forgotten{};
};

/// Accepts the loss of these shards. Rejected unless each is lost, or given up already.
struct GiveUpShards {
  static constexpr int kType = 1084;
  static constexpr std::string_view kName = "GiveUpShards";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardNotes;
  std::vector<ShardId> shards{};
};

}  // namespace almanac::model
