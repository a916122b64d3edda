// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The record of the hinted handoff that a data node may be owed after an absence (decision 0061).
//
// Every node that takes writes while an owner is away queues them for that owner. Only the sender
// can show its queues, and it may be away itself when the leader changes. So the record names the
// senders, and each stays in it until a fact shows that it owes nothing more.
//
// An example, for the nodes A, B and X:
//
//   the leader has seen                   the record of X
//   X is down                             away; A and B may owe anything
//   X answers, and A has no queue for it  returned; B may owe anything
//   B has a queue for shard 7             returned; B owes shard 7
//   B has delivered those bytes           returned; no debt
//
// supervisor/losses/catch_up_watch.h compares the observations with this record.
//
// Layer: model. Plain values.
#pragma once

#include <cstdint>
#include <vector>

#include "base/strong_id.h"
#include "model/feature_level.h"

namespace almanac::model {

/// What one sender may still hold for the node.
struct Debt {
  NodeId sender{};
  LogIndex disks_as_of{};  ///< A later change of the sender's disk may have lost the queues.
  /// Sorted. It is empty until the leader has looked at the sender after the node's return, and the
  /// sender may then hold points of any shard.
  std::vector<ShardId> shards{};
  friend bool operator==(const Debt&, const Debt&) = default;
};

/// A node's latest absence. It is kept without debts too, so that the next leader does not take a
/// settled absence for a new one. The times are Unix nanoseconds by a leader's clock.
struct Absence {
  static constexpr FeatureLevel kLevel = FeatureLevel::kCreates;
  NodeId node{};
  std::int64_t left_at = 0;      ///< When the leader noticed the absence.
  std::int64_t returned_at = 0;  ///< 0 while the node is away.
  /// When the process that has returned started, by the node's clock; 0 if that is not known yet.
  std::int64_t started = 0;
  std::vector<Debt> debts{};  ///< Sorted by sender.

  [[nodiscard]] bool is_away() const { return left_at != 0 && returned_at == 0; }
  friend bool operator==(const Absence&, const Absence&) = default;
};

}  // namespace almanac::model
