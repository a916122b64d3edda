// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A shard group that begins while its database moves gets the owners of the group next to it, and
// the same tasks. It therefore changes its owners in the same log entries as the other groups.
//
// Layer: model.
#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "model/apply/apply_to.h"
#include "model/apply/job_rules.h"
#include "model/jobs/move_tasks.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

/// The first shard of the last live group that starts before `time`, or else of the first live
/// group.
const Shard* NeighborShard(const RetentionPolicy& policy, UnixNanos time) {
  const Shard* neighbor = nullptr;
  policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) {
    if (!group->is_live() || group->shards.empty()) return;
    if (neighbor == nullptr || group->start_time <= time) neighbor = &group->shards.front();
  });
  return neighbor;
}

void ReplaceNode(std::vector<NodeId>& nodes, NodeId leaving, NodeId joining) {
  std::erase(nodes, leaving);
  if (joining != NodeId() && !std::ranges::contains(nodes, joining)) nodes.push_back(joining);
}

/// A new shard has no points to copy, so its task begins at the next point at which `pattern` waits
/// for its move. Points that arrive later are copied by the merge of replicas that precedes the
/// join.
ShardTask LateTaskLike(const ShardTask& pattern) {
  ShardTask task{.kind = pattern.kind,
                 .source = pattern.source,
                 .destination = pattern.destination,
                 .replaced = pattern.replaced,
                 .reason = "its group began while its database was moving",
                 .move = pattern.move,
                 .wait = TaskWait::kCaughtUp,
                 .is_late = true};
  if (pattern.kind == TaskKind::kDrop) {
    task.step = TaskStep::kMerge;
  } else if (HasJoined(pattern)) {
    task.step = TaskStep::kCatchUp;
    if (pattern.kind == TaskKind::kAdd) task.outcome = TaskResult::kDone;
  } else {
    task.step = TaskStep::kCopy;
    task.wait = pattern.wait == TaskWait::kReady ? TaskWait::kReady : TaskWait::kCopied;
  }
  return task;
}

bool IsEligible(const NewGroupPlace& place, NodeId node) {
  return std::ranges::contains(place.eligible, node, &Node::id);
}

/// Gives the new group the owners and tasks of NeighborShard(). Returns nothing if those tasks do
/// not make the move's homes the owners, or if an owner that stays is not eligible. An owner that
/// leaves may be draining.
std::optional<MovingGroup> FollowNeighbor(const Draft& draft, const ShardJob& job,
                                          const DatabaseMove& move, const NewGroupPlace& place) {
  const Shard* neighbor = NeighborShard(place.policy, place.time);
  if (neighbor == nullptr || move.homes.size() < place.replicas) return std::nullopt;
  MovingGroup group{.job = job.id, .is_complete = true};
  for (const ShardOwner& owner : neighbor->owners) ReplaceNode(group.owners, {}, owner.node_id);
  std::vector<NodeId> planned = group.owners;
  job.ForEachUnfinished([&](std::size_t, const ShardTask& task) {
    if (task.shard != neighbor->id || ActiveMoveOf(job, task) != &move || !IsAwaitedByMove(task)) {
      return false;
    }
    const NodeId leaving = LeavingNodeOf(task);
    ReplaceNode(planned, leaving, task.destination);
    if (leaving == NodeId() && HasJoined(task)) return false;
    const bool exists = FindDataNode(draft.state, leaving) != nullptr;
    if (leaving != NodeId() && (!exists || std::ranges::contains(place.avoided, leaving))) {
      ReplaceNode(group.owners, leaving, task.destination);
    } else {
      group.tasks.push_back(LateTaskLike(task));
    }
    return false;
  });
  std::vector<NodeId> homes = move.homes;
  homes.resize(place.replicas);
  const auto is_usable = [&](NodeId home) {
    return !std::ranges::contains(group.owners, home) || IsEligible(place, home);
  };
  const auto has_source = [&](const ShardTask& task) {
    return std::ranges::contains(group.owners, task.source);
  };
  if (!std::ranges::is_permutation(planned, homes) || !std::ranges::all_of(homes, is_usable) ||
      !std::ranges::all_of(group.tasks, has_source) ||
      job.tasks.size() + group.tasks.size() > kTasksPerJobMax) {
    return std::nullopt;
  }
  return group;
}

}  // namespace

MovingGroup PlaceMovingGroup(const Draft& draft, const NewGroupPlace& place) {
  const std::vector<Ref<ShardJob>>& jobs = JobsOf(draft.internal).jobs;
  for (std::size_t i = jobs.size(); i > 0; --i) {
    const ShardJob& job = *jobs[i - 1];
    if (HasEnded(job.state)) continue;
    for (const DatabaseMove& move : job.moves) {
      if (move.phase >= MovePhase::kEnded || move.database != place.database) continue;
      if (auto group = FollowNeighbor(draft, job, move, place)) return std::move(*group);
      MovingGroup group;
      for (const NodeId home : move.homes) {
        if (group.owners.size() < place.replicas && IsEligible(place, home)) {
          ReplaceNode(group.owners, {}, home);
        }
      }
      return group;
    }
  }
  return {};
}

void AppendLateTasks(Draft& draft, MovingGroup group, ShardId shard, const EntryContext& entry) {
  if (group.tasks.empty()) return;
  ShardJob job = *FindJob(JobsOf(draft.internal), group.job);
  for (ShardTask& task : group.tasks) {
    task.shard = shard;
    if (task.step == TaskStep::kCopy) {
      RecordCopy(draft, shard, task.destination, CopyOrigin::kUnfinished, entry);
    }
    job.tasks.Append(Ref<ShardTask>(std::move(task)));
  }
  StoreJob(draft, std::move(job), entry);
}

}  // namespace almanac::model
