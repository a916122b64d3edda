// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The extra steps of a task whose database moves as a whole (model::DatabaseMove). The driver runs
// a waiting task only when its gate is open (task_gates.h).
#include <set>

#include "model/conditions/disks.h"
#include "model/jobs/move_tasks.h"
#include "supervisor/jobs/steps/step_replay.h"

namespace almanac::supervisor {
namespace {

/// The maximum number of times that a task replaces a waiting copy that has values which the owners
/// lack.
constexpr unsigned kReplacedCopiesMax = 3;

}  // namespace

bool StepReplay::IsInMove() const { return model::ActiveMoveOf(job_, task_) != nullptr; }

model::HoldTask StepReplay::HoldCommand(TaskWait to) const {
  return {.job = job_.id,
          .task = position_,
          .from = task_.wait,
          .to = to,
          .missing_values = task_.missing_values + memory_.written};
}

void StepReplay::Hold(TaskWait to, Lag lag) {
  model::HoldTask command = HoldCommand(to);
  command.is_behind = lag == Lag::kBehind;
  action_ = std::move(command);
}

void StepReplay::Join(Lag lag) {
  if (lag == Lag::kInProgress) return;
  if (memory_.copies_ahead) return Hold(TaskWait::kCopied);
  if (IsInMove() && !(memory_.joins_alone && task_.wait != TaskWait::kNone)) {
    return Hold(task_.wait == TaskWait::kNone ? TaskWait::kCopied : TaskWait::kReady, lag);
  }
  model::AdvanceTask command = Command(
      TaskStep::kAdmit, model::ChangeShardOwners{.shard = task_.shard, .add = task_.destination});
  command.is_behind = lag == Lag::kBehind;
  action_ = std::move(command);
}

void StepReplay::Release(TaskResult outcome, std::string detail, Owners leave) {
  if (!IsInMove()) {
    return outcome == TaskResult::kNone ? Advance(TaskStep::kRetire, std::move(leave))
                                        : Finish(outcome, std::move(detail), std::move(leave));
  }
  model::HoldTask command = HoldCommand(TaskWait::kCaughtUp);
  command.outcome = outcome;
  command.detail = std::move(detail);
  command.is_unknown_copy = leave && leave->is_unknown_copy;
  action_ = std::move(command);
}

// The copy may have waited for hours, in which it got no writes. If its node was down meanwhile, it
// can also have missed a DELETE.
void StepReplay::MergeWaitingCopy() {
  const NodeId target = task_.destination;
  if (Ask({Kind::kConfirm, target}) == nullptr) return;
  const bool is_busy = task_.missing_values > 0;
  // An upload to the destination would block its listing, and every scan would read the whole copy.
  if (is_busy ? !TakeMergeTurn() : IsLarge() && !TakeTurn(target)) return;
  // A shard that had no points when the others were copied can have many by now.
  const Purpose purpose =
      memory_.donor == NodeId() && !is_busy ? Purpose::kMergeOrUpload : Purpose::kRound;
  for (const NodeId donor : DonorsWithFirst(memory_.donor)) {
    const ShardObservation* pass = Ask({Kind::kMerge, donor, target, Mode::kSourceWins, purpose},
                                       {Code::kUnlisted, Code::kNeedsUpload});
    if (pass == nullptr) return;
    if (pass->code == Code::kNeedsUpload) {
      return purpose == Purpose::kMergeOrUpload ? Hold(TaskWait::kNone) : OnFailure(*pass);
    }
    if (pass->code == Code::kUnlisted) continue;
    const ShardObservation* last = RepeatMerge(donor, pass);
    if (last == nullptr) return;
    const ShardObservation* check = CheckUpload(donor, {Code::kUnlisted});
    if (check == nullptr) return;
    if (check->merge.missing > 0) return ReplaceWaitingCopy(donor);
    return Join(SendTails(donor, last));
  }
  Join();
}

// Every value of the copy came from an owner's flushed files. So a value that the donor lacks was
// deleted, unless the donor has changed its disk.
void StepReplay::ReplaceWaitingCopy(NodeId donor) {
  const NodeId node = task_.destination;
  if (IsDisplaced(donor) || memory_.replaced_copies >= kReplacedCopiesMax) {
    // Not GiveUp, which would try to delete the copy.
    return Finish(TaskResult::kRefused, "the copy on " + Address(node) + " has values that " +
                                            Address(donor) + " lacks, so both are kept; " +
                                            StrayAdvice(node));
  }
  if (TakeTurnToDelete(node) && Delete(node)) Hold(TaskWait::kNone);
}

void StepReplay::JoinDatabase() {
  // After a pause or a change of leader, the waiting copies may be too old to answer queries, so
  // they must be merged again.
  if (!memory_.is_merged) return Hold(TaskWait::kCopied);
  if (memory_.must_refresh || memory_.joins_alone) {
    const Nodes donors = DonorsWithFirst(memory_.donor);
    Join(donors.empty() ? Lag::kShort : SendTails(donors.front(), nullptr));
    // After a failure, a node may have missed a DELETE, which only the full merge checks.
    if (std::holds_alternative<TaskRetry>(action_)) Hold(TaskWait::kCopied);
    return;
  }
  for (const NodeId node : DestinationsOfMove()) {
    const ShardObservation* seen = Ask({Kind::kConfirm, node}, {Code::kFailed, Code::kNodeDown});
    if (seen == nullptr) return;
    if (seen->code != Code::kOk) return Hold(TaskWait::kCopied);
  }
  action_ = model::MoveDatabase{job_.id, task_.move, model::MovePhase::kJoined};
}

// Checks the heirs first, because a working source must not be replaced as an owner by a node that
// has failed, or whose disk is not identified.
void StepReplay::ReleaseDatabase() {
  for (const NodeId node : HeirsOfMove()) {
    if (Ask({Kind::kConfirm, node}) == nullptr) return;
  }
  action_ = model::MoveDatabase{job_.id, task_.move, model::MovePhase::kEnded};
}

std::set<NodeId> StepReplay::HeirsOfMove() const {
  std::set<NodeId> nodes;
  std::set<std::pair<ShardId, NodeId>> keepers;
  std::set<std::pair<ShardId, NodeId>> leaving;
  job_.ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
    if (task.move != task_.move || !model::IsAwaitedByMove(task)) return false;
    leaving.emplace(task.shard, model::LeavingNodeOf(task));
    if (task.kind == TaskKind::kMove) nodes.insert(task.destination);
    if (task.kind != TaskKind::kDrop) return false;
    for (const NodeId node : model::InvolvedNodes(cluster_, task))
      keepers.emplace(task.shard, node);
    return false;
  });
  for (const auto& copy : keepers) {
    if (!leaving.contains(copy) && !std::ranges::contains(job_.absent, copy.second))
      nodes.insert(copy.second);
  }
  std::erase_if(nodes, [this](NodeId node) { return !Exists(node); });
  return nodes;
}

std::set<NodeId> StepReplay::DestinationsOfMove() const {
  std::set<NodeId> nodes;
  job_.ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
    if (task.move == task_.move && model::IsAwaitedByMove(task)) {
      nodes.insert(task.destination);
    }
    return false;
  });
  std::erase_if(nodes, [this](NodeId node) { return !Exists(node); });
  return nodes;
}

}  // namespace almanac::supervisor
