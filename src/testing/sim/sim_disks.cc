// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/sim_disks.h"

#include <utility>

#include "supervisor/disks/refill_plan.h"

namespace almanac::testing::sim {

SimDisks::SimDisks(ShardWorld& world) : world_(world) {
  for (const auto& [id, node] : world.nodes()) Record(id, false);
}

void SimDisks::Snapshot(NodeId id) {
  const SimDataNode& node = world_.node(id);
  if (!node.is_identified) return;
  saved_[id].push_back({node.marker, node.copies});
  Record(id, false);
}

void SimDisks::Restart(NodeId id, model::DiskKind kind, Duration downtime,
                       std::optional<Duration> record_delay) {
  SimDataNode& node = world_.node(id);
  if (!node.is_up) return;
  node.is_up = node.is_identified = false;
  returns_[id].kind = kind;
  returns_[id].due = world_.now() + downtime;
  returns_[id].record_delay = record_delay;
}

void SimDisks::Kill(NodeId id) {
  world_.node(id).is_up = world_.node(id).is_identified = false;
  returns_.erase(id);
}

void SimDisks::Start(NodeId id, Return& pending) {
  using enum model::DiskKind;
  SimDataNode& node = world_.node(id);
  Random& random = world_.random();
  if (pending.kind == kLostLog) {
    pending.has_lost_log = true;
    for (auto& [shard, copy] : node.copies) {
      if (std::exchange(copy.cached, 0) > 0) copy.points = Without(copy.points, copy.logged);
    }
  } else if (pending.kind != kSame) {
    std::vector<Volume>& saved = saved_[id];
    Volume next;
    if (pending.kind == kOld && !saved.empty()) {
      std::swap(saved[random.Below(saved.size())], saved.back());
      next = std::move(saved.back());
      saved.pop_back();
    }
    if (node.marker != 0) saved.push_back({node.marker, node.copies});
    node.marker = next.marker;
    node.copies = std::move(next.copies);
    node.queues.clear();
    const bool is_other = node.marker != supervisor::RecordedEpoch(world_.cluster(), id);
    for (auto& [shard, copy] : node.copies) copy.is_old = copy.is_old || is_other;
  }
  node.is_up = true;
  node.returned_at = world_.now();
  node.metadata = world_.TakeCensus()->cluster;
  const std::chrono::milliseconds drawn(random.Below(random.Chance(0.3) ? 5000 : 500));
  pending.due = world_.now() + pending.record_delay.value_or(drawn);
}

void SimDisks::Record(NodeId id, bool has_lost_log) {
  using enum model::DiskKind;
  SimDataNode& node = world_.node(id);
  const std::uint64_t recorded = supervisor::RecordedEpoch(world_.cluster(), id);
  const std::uint64_t shown =
      std::exchange(node.marker, supervisor::NextEpoch(recorded, world_.random().Next()));
  model::DiskKind kind = has_lost_log ? kLostLog : kSame;
  if (shown != recorded) kind = shown == 0 ? kNew : kOld;
  world_.Commit(model::RecordDisk{id, recorded, node.marker, kind, shown});
  node.is_identified = true;
}

void SimDisks::Tick() {
  for (auto& [id, pending] : returns_) {
    if (world_.now() < pending.due) continue;
    if (world_.node(id).is_up) {
      Record(id, pending.has_lost_log);
    } else {
      Start(id, pending);
    }
  }
  std::erase_if(returns_, [&](const auto& each) { return world_.node(each.first).is_identified; });
  if (world_.now() < next_refill_) return;
  next_refill_ = world_.now() + std::chrono::seconds(1);
  const model::SettleCopies plan = supervisor::PlanRefills(
      world_.cluster(), *world_.TakeCensus(),
      refills ? supervisor::Refiller::kLeader : supervisor::Refiller::kNobody, world_.wall_now());
  if (!plan.job.tasks.empty() || !plan.sound.empty() || !plan.outdated.empty()) world_.Commit(plan);
}

}  // namespace almanac::testing::sim
