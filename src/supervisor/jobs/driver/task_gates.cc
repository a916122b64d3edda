// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/driver/task_gates.h"

#include <algorithm>

#include "model/jobs/move_tasks.h"

namespace almanac::supervisor {

std::string_view Describe(Gate gate) {
  switch (gate) {
    case Gate::kAwaitsCopies:
      return "waiting for the other shards of its database to be copied";
    case Gate::kAwaitsCatchUp:
      return "waiting for the other shards of its database to catch up";
    case Gate::kAwaitsDeletions:
      return "waiting until the node has no outdated copy of its database";
    case Gate::kAwaitsNewer:
      return "waiting for the newer shards of its database to join";
    case Gate::kOpen:
    case Gate::kCopiesAhead:
    case Gate::kJoinsAlone:
      break;
  }
  return "";
}

bool IsAtGate(const model::ShardTask& task) {
  return task.result == model::TaskResult::kNone &&
         (task.wait != model::TaskWait::kNone ||
          (task.kind == model::TaskKind::kRefill && task.step == model::TaskStep::kCopy));
}

bool IsCurrent(const model::ShardView& shard, WallTime now) {
  if (!shard) return false;
  const model::UnixNanos end = shard.group->effective_end();
  return end > now.unix_nanos || end == shard.policy->shard_groups.summary().live_ends.max;
}

TaskWindow WindowOf(const model::ShardJob& job, std::size_t queued_max,
                    const std::function<bool(const model::ShardTask&)>& is_postponed) {
  TaskWindow window;
  std::size_t queued = 0;
  std::uint32_t postponed_move = 0;
  job.ForEachUnfinished([&](std::size_t position, const model::ShardTask& task) {
    if (task.step == model::TaskStep::kQueued && is_postponed(task)) {
      // One postponed task in the window is enough to make its move wait. Postponed refills are
      // left out, because no refill of a node that is down can run.
      if (task.move != 0 && std::exchange(postponed_move, task.move) != task.move) {
        window.tasks.push_back({position, &task});
      }
      return false;
    }
    window.tasks.push_back({position, &task});
    if (task.step == model::TaskStep::kQueued) window.is_complete = ++queued < queued_max;
    return !window.is_complete;
  });
  if (window.is_complete) return window;
  std::size_t late = job.tasks.size();
  while (late > 0 && job.tasks.at(late - 1)->is_late) --late;
  for (; late < job.tasks.size(); ++late) {
    const model::ShardTask& task = *job.tasks.at(late);
    if (task.step != model::TaskStep::kFinished) window.tasks.push_back({late, &task});
  }
  return window;
}

TaskGates::TaskGates(const model::Cluster& cluster, const model::ShardJob& job,
                     const TaskWindow& window, const std::set<std::size_t>& delayed, WallTime now)
    : cluster_(cluster), job_(job), now_(now), is_complete_(window.is_complete) {
  // The tasks of a move are consecutive, so the window covers every move up to `last_move`.
  std::uint32_t last_move = 0;
  for (const PlacedTask& placed : window.tasks) {
    const model::ShardTask& task = *placed.task;
    if (!task.is_late) last_move = std::max(last_move, task.move);
    if (!model::IsAwaitedByMove(task)) continue;
    if (model::ActiveMoveOf(job, task) != nullptr) {
      MoveTally& tally = moves_[task.move];
      tally.is_in_window = task.move <= last_move;
      AddToTally(placed, tally);
    } else if (task.kind == model::TaskKind::kRefill && task.step <= model::TaskStep::kCopy) {
      RefillTally& tally = refills_[RefillKeyOf(task)];
      const std::size_t position = placed.position;
      if (delayed.contains(position)) tally.has_delayed_deletion = true;
      if (task.step != model::TaskStep::kCopy || delayed.contains(position)) {
        tally.clearing = tally.clearing.value_or(position);
      } else {
        tally.unjoined = tally.unjoined.value_or(position);
        if (!model::HasWaitingCopy(task)) tally.uncopied = tally.uncopied.value_or(position);
      }
    }
  }
  for (auto& [key, tally] : refills_) {
    tally.is_order_free =
        tally.has_delayed_deletion && key.second != nullptr && IsOnAllOtherNodes(*key.second);
  }
}

bool TaskGates::IsOnAllOtherNodes(const model::Database& database) const {
  bool is_on_all = true;
  for (const model::Node& node : cluster_.public_state().data_nodes->nodes) {
    if (refills_.contains({node.id, &database})) continue;
    const auto is_owned = [&](const model::Shard& shard) { return shard.owners.Contains(node.id); };
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        if (group->is_live() && !std::ranges::all_of(group->shards, is_owned)) is_on_all = false;
      });
    });
    if (!is_on_all) break;
  }
  return is_on_all;
}

void TaskGates::AddToTally(const PlacedTask& placed, MoveTally& tally) const {
  const model::ShardTask& task = *placed.task;
  const auto note = [&](std::optional<std::size_t>& first) {
    if (!first) first = placed.position;
  };
  if (model::HasJoined(task)) tally.has_joined = true;
  if (task.step <= model::TaskStep::kCopy) note(tally.unjoined);
  switch (task.wait) {
    case model::TaskWait::kNone:
      (model::HasJoined(task) ? tally.has_catching_up : tally.has_copying) = true;
      break;
    case model::TaskWait::kCopied:
      tally.has_copied = true;
      tally.has_copied_past_shard =
          tally.has_copied_past_shard || !IsCurrent(model::FindShard(cluster_, task.shard), now_);
      break;
    case model::TaskWait::kReady:
      note(tally.ready);
      break;
    case model::TaskWait::kCaughtUp:
      note(tally.caught_up);
      break;
  }
}

Gate TaskGates::Of(const PlacedTask& placed, bool is_overdue) const {
  const model::ShardTask& task = *placed.task;
  if (!IsAtGate(task) || !model::IsAwaitedByMove(task)) return Gate::kOpen;
  if (task.kind == model::TaskKind::kRefill) return GateOfRefill(placed, is_overdue);
  const model::DatabaseMove* move = model::ActiveMoveOf(job_, task);
  if (move == nullptr) return Gate::kOpen;
  const MoveTally& tally = moves_.at(task.move);
  const bool is_copying = tally.has_copying || !(tally.is_in_window || is_complete_);
  if (task.wait == model::TaskWait::kCaughtUp) {
    const bool is_last = !is_copying && !tally.unjoined && !tally.has_catching_up;
    return is_last && tally.caught_up == placed.position ? Gate::kOpen : Gate::kAwaitsCatchUp;
  }
  // A heal orders its tasks from the newest group to the oldest. Late tasks (ShardTask::is_late)
  // are for groups that are even newer.
  if (move->phase == model::MovePhase::kCopying && (is_overdue || tally.has_joined)) {
    return task.is_late || tally.unjoined == placed.position ? Gate::kJoinsAlone
                                                             : Gate::kAwaitsNewer;
  }
  if (is_copying) return Gate::kAwaitsCopies;
  // The current shards are merged last, so that they lack the fewest points at the join.
  const bool is_open =
      task.wait == model::TaskWait::kCopied
          ? !tally.has_copied_past_shard || !IsCurrent(model::FindShard(cluster_, task.shard), now_)
          : !tally.has_copied && tally.ready == placed.position;
  return is_open ? Gate::kOpen : Gate::kAwaitsCopies;
}

// A node must not delete a copy while it receives another shard of the same database
// (removal_window.h), so all deletions come first. Then the shards join in the order of the tasks:
// a query through another node returns correct results as long as this node owns an unbroken range
// of the newest groups.
//
// While the start of a group delays a deletion, the other shards go ahead. They stop again when the
// delay ends, because each shard that joins would delay the deletion further.
Gate TaskGates::GateOfRefill(const PlacedTask& placed, bool is_overdue) const {
  const RefillTally& tally = refills_.at(RefillKeyOf(*placed.task));
  if (tally.clearing && !tally.has_delayed_deletion) return Gate::kAwaitsDeletions;
  const bool is_harmless =
      !tally.clearing || tally.unjoined < tally.clearing || tally.is_order_free;
  if (is_harmless || is_overdue) {
    if (tally.unjoined != placed.position) return Gate::kAwaitsNewer;
    return is_harmless ? Gate::kOpen : Gate::kJoinsAlone;
  }
  return tally.uncopied == placed.position ? Gate::kCopiesAhead : Gate::kAwaitsDeletions;
}

TaskGates::RefillKey TaskGates::RefillKeyOf(const model::ShardTask& task) const {
  return {task.destination, model::FindShard(cluster_, task.shard).database};
}

}  // namespace almanac::supervisor
