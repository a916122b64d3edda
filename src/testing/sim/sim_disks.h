// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Snapshots of the disks in a ShardWorld, and the returns of nodes on other disks.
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
  /// The world must outlive this object.
  explicit SimDisks(ShardWorld& world) : world_(world) {}

  /// Saves the disk of a running node. It blocks while the leader renews the marker, because no
  /// leader can recognize a snapshot that has the current one.
  void Snapshot(NodeId id);
  /// Stops the node, which returns on a disk of that kind. kOld is a snapshot, or an earlier disk.
  /// It rejects markers for `record_delay` after the start; by default, for a random time. Returns
  /// what it has done, or nothing if the node is down.
  std::optional<model::DiskKind> Restart(NodeId id, model::DiskKind kind, Duration downtime,
                                         std::optional<Duration> record_delay = std::nullopt);
  /// Stops the node for good.
  void Kill(NodeId id);
  /// Call it after each tick of the world.
  void Tick();
  /// Every node that will return has returned, and the leader has given it a new marker.
  [[nodiscard]] bool is_settled() const { return returns_.empty(); }

 private:
  struct Volume {
    std::map<ShardId, SimMarker> markers{};
    std::map<ShardId, SimCopy> copies{};
  };
  struct Return {
    model::DiskKind kind = model::DiskKind::kSame;
    Instant due{};
    Duration record_delay{};
  };

  void Start(SimHost& node, const Return& pending);

  ShardWorld& world_;
  std::map<NodeId, std::vector<Volume>> saved_;
  std::map<NodeId, Return> returns_;
};

}  // namespace almanac::testing::sim
