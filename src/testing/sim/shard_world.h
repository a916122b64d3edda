// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The modelled cluster with the shortcuts that scripted tests of jobs need. Only its leader runs.
//
// Layer: testing/sim. Use it from the body of InShardWorld().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "testing/sim/supervised/cluster.h"

namespace almanac::testing::sim {

/// It begins with the marked data nodes 1 to `nodes`. Verification only keeps its notes.
class ShardWorld final : public SupervisedCluster {
 public:
  /// Longer than any simulated write takes, and than a deposed leader stays unaware.
  static constexpr Duration kGrace = seconds(2);

  ShardWorld(SimWorld& world, std::uint64_t nodes);

  [[nodiscard]] supervisor::JobDriver& driver() const { return supervisor().jobs(); }
  [[nodiscard]] supervisor::Verifier& verifier() const { return supervisor().verifier(); }

  /// Before a job starts, the census has seen every shard, as it has before a plan.
  model::Outcome Commit(const model::Command& command);
  using SupervisedCluster::Write;
  /// A write through a random node.
  void Write(ShardId shard, std::optional<Duration> delay = std::nullopt);
  /// While a frozen node is down, calls to it time out instead of failing.
  void Crash(NodeId id, Duration downtime, bool is_frozen = false);
  /// The old leader continues for a moment, and the new one has just started.
  void ChangeLeader();
  /// Turns verification on, with a new leader.
  void Verify(bool repairs, std::optional<Duration> interval = std::nullopt);
  /// Lists and reads every node now. Nothing else of the leader begins meanwhile.
  std::shared_ptr<const supervisor::CensusReport> TakeCensus();
};

void InShardWorld(std::uint64_t seed, std::uint64_t nodes,
                  const std::function<void(ShardWorld&)>& body);

}  // namespace almanac::testing::sim
