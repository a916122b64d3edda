// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/sim_disks.h"

#include <utility>

#include "datanode/marker.h"

namespace almanac::testing::sim {

void SimDisks::Snapshot(NodeId id) {
  const SimHost& node = world_.node(id);
  if (!node.answers() || returns_.contains(id)) return;
  Volume snapshot{node.markers, node.copies};
  if (world_.supervisor().disks().RenewMarker(id) &&
      !snapshot.markers.contains(
          datanode::MarkerOf(supervisor::RecordedEpoch(world_.cluster(), id)))) {
    saved_[id].push_back(std::move(snapshot));
  }
}

std::optional<model::DiskKind> SimDisks::Restart(NodeId id, model::DiskKind kind, Duration downtime,
                                                 std::optional<Duration> record_delay) {
  if (!world_.node(id).answers()) return std::nullopt;
  world_.node(id).EndNode();
  if (kind == model::DiskKind::kOld && saved_[id].empty()) kind = model::DiskKind::kNew;
  Random& random = world_.random();
  const milliseconds drawn(random.Chance(0.3) ? random.Below(5000) : 0);
  returns_[id] = {kind, world_.now() + downtime, record_delay.value_or(drawn)};
  return kind;
}

void SimDisks::Kill(NodeId id) {
  world_.node(id).EndNode();
  returns_.erase(id);
}

void SimDisks::Start(SimHost& node, const Return& pending) {
  using enum model::DiskKind;
  if (pending.kind == kLostLog) {
    for (auto& [shard, copy] : node.copies) copy.points -= std::exchange(copy.logged, {});
    for (auto& [shard, marker] : node.markers) marker.has_log = false;
  } else if (pending.kind != kSame) {
    std::vector<Volume>& saved = saved_[node.id];
    Volume next;
    if (pending.kind == kOld) {
      std::swap(saved[world_.random().Below(saved.size())], saved.back());
      next = std::move(saved.back());
      saved.pop_back();
    }
    if (!node.markers.empty()) saved.push_back({node.markers, node.copies});
    node.markers = std::move(next.markers);
    node.copies = std::move(next.copies);
    node.queues.clear();
    const bool is_other = !node.IsMarked(world_.cluster());
    for (auto& [shard, copy] : node.copies) copy.is_old = copy.is_old || is_other;
  }
  node.takes_markers_from = world_.now() + pending.record_delay;
  node.StartNode(/*is_quick=*/true);
}

void SimDisks::Tick() {
  std::erase_if(returns_, [&](const auto& each) {
    SimHost& node = world_.node(each.first);
    if (world_.now() < each.second.due) return false;
    if (!node.answers()) Start(node, each.second);
    const auto marker =
        node.markers.find(datanode::MarkerOf(supervisor::RecordedEpoch(world_.cluster(), node.id)));
    return marker != node.markers.end() && marker->second.is_own;
  });
}

}  // namespace almanac::testing::sim
