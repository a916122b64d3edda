// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The disks of the nodes in a ShardWorld: snapshots, returns on other disks, and the leader's part
// in them. In place of the ReturnWatch, it marks and records each disk after a random delay, and
// commits what the production planner of refills returns.
//
// Layer: testing/sim.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "testing/sim/shard_world.h"

namespace almanac::testing::sim {

class SimDisks {
 public:
  /// Marks every disk. The world must outlive this object.
  explicit SimDisks(ShardWorld& world);

  /// Saves the disk of a running node. It also renews the marker, because no leader can recognize a
  /// snapshot that has the current one.
  void Snapshot(NodeId id);
  /// Stops the node, which returns on a disk of that kind. kOld is a snapshot, or an earlier disk.
  /// The leader records the disk `record_delay` after the start; by default, after a random time.
  void Restart(NodeId id, model::DiskKind kind, Duration downtime,
               std::optional<Duration> record_delay = std::nullopt);
  /// Stops the node for good.
  void Kill(NodeId id);
  /// Call it after each tick of the world.
  void Tick();
  /// Every node that will return has returned, and its disk is recorded.
  [[nodiscard]] bool is_settled() const { return returns_.empty(); }

  bool refills = true;  ///< The setting `auto-refill`.

 private:
  struct Volume {
    std::uint64_t marker = 0;
    std::map<ShardId, SimCopy> copies{};
  };
  struct Return {
    model::DiskKind kind = model::DiskKind::kSame;
    Instant due{};  ///< Of the node's start, and then of the record.
    std::optional<Duration> record_delay{};
    bool has_lost_log = false;
  };

  void Start(NodeId id, Return& pending);
  void Record(NodeId id, bool has_lost_log);

  ShardWorld& world_;
  std::map<NodeId, std::vector<Volume>> saved_;
  std::map<NodeId, Return> returns_;
  Instant next_refill_{};
};

}  // namespace almanac::testing::sim
