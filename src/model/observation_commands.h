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
  kFull = 2,  ///< Had no space for a copy. Jobs send it no more.
};

/// An owner whose copy lacks values that another owner has.
struct IncompleteCopy {
  NodeId node{};
  std::uint64_t missing = 0;  ///< At least so many values. 0: judged by its size alone.
  friend bool operator==(const IncompleteCopy&, const IncompleteCopy&) = default;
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

  [[nodiscard]] bool is_clean() const {
    return incomplete.empty() && conflicts == 0 && problem.empty();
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

/// A leader proposes this if it is not the one that was noted last.
struct NoteLeader {
  static constexpr int kType = 1082;
  static constexpr std::string_view kName = "NoteLeader";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  RaftId leader{};
};

}  // namespace almanac::model
