// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/evidence_rules.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/planted.h"
#include "model/apply/apply_to.h"
#include "model/apply/job_rules.h"
#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/jobs/move_tasks.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

std::string DiskOwnerName(const PublicState& state, NodeId node) {
  const Node* found = FindDataNode(state, node);
  return found != nullptr ? found->tcp_address : "a data node";
}

/// Visits a command, and finds a disk that has changed since its evidence was read.
class ChangedDiskSearch {
 public:
  explicit ChangedDiskSearch(const Cluster& cluster) : cluster_(cluster) {}

  void operator()(const AdvanceTask& command) { CheckStep(command); }
  void operator()(const HoldTask& command) { CheckStep(command); }
  void operator()(const RefillReplica& command) { CheckStep(command); }
  void operator()(const MoveDatabase& command) {
    const ShardJob* job = FindJob(cluster_, command.job);
    if (job == nullptr) return;
    job->ForEachUnfinished([&](std::size_t, const ShardTask& task) {
      if (task.move == command.move) Check(task, command.disks_as_of);
      return false;
    });
  }
  void operator()(const StartJob& command) {
    for (const ShardTask& task : command.tasks) Check(task, command.disks_as_of);
  }
  void operator()(const SettleCopies& command) {
    (*this)(command.job);
    for (const auto* copies : {&command.sound, &command.outdated}) {
      for (const NamedCopy& copy : *copies) Check({.shard = copy.shard}, command.job.disks_as_of);
    }
  }
  void operator()(const ChangeShardOwners& command) {
    Check({.shard = command.shard, .destination = command.add}, command.disks_as_of);
  }
  void operator()(const RecordVerdicts& command) {
    for (const ShardVerdict& verdict : command.verdicts)
      Check({.shard = verdict.shard}, verdict.disks_as_of);
  }
  template <typename Other>
  void operator()(const Other&) {
    static_assert(!requires(Other other) { other.disks_as_of; }, "its evidence must be checked");
  }

  [[nodiscard]] NodeId found() const { return found_; }

 private:
  template <typename Step>
  void CheckStep(const Step& command) {
    const ShardJob* job = FindJob(cluster_, command.job);
    if (job != nullptr && command.task < job->tasks.size())
      Check(*job->tasks.at(command.task), command.disks_as_of);
  }
  void Check(const ShardTask& task, LogIndex as_of) {
    if (found_ == NodeId()) found_ = FindChangedDisk(cluster_, task, as_of);
  }

  const Cluster& cluster_;
  NodeId found_;
};

ShardOwners OwnersInDraft(const Draft& draft, ShardId shard) {
  const ShardPlace place = draft.shard_index.Find(draft.state.databases, shard);
  return place ? std::ranges::find(place.group->shards, shard, &Shard::id)->owners : ShardOwners();
}

OwnerDisks OwnerDisksInDraft(const Draft& draft, ShardId shard, const std::vector<NodeId>& absent) {
  return DisksOfOwners(DisksOf(draft.internal), shard, OwnersInDraft(draft, shard), absent);
}

/// Whether a task continues after a node that it involves has changed its disk. By default it ends,
/// because its plan, and the operator's consent to it, were for another disk.
bool OutlivesChange(const ShardTask& task, NodeId node, DiskKind kind) {
  if (kind == DiskKind::kLostLog || task.kind == TaskKind::kCompare) return true;
  if (task.kind == TaskKind::kRepair || task.kind == TaskKind::kErase) return false;
  if (task.kind == TaskKind::kRetire) return node != task.source;
  // The source has been disowned, and a deletion needs a new proof.
  if (task.step >= TaskStep::kRetire) return true;
  if (node == task.destination) return !HasJoined(task) && !HasWaitingCopy(task);
  // The destination may now have the best copy.
  if (HasJoined(task)) return true;
  // A missing replica is still copied from a source that has not changed.
  return !DisownsSource(task.kind) && node != task.source &&
         (kind == DiskKind::kNew || node == task.replaced);
}

/// Takes a waiting task back to the merge that has let it wait.
void RepeatLastMerge(ShardTask& task) {
  if (task.wait == TaskWait::kReady) task.wait = TaskWait::kCopied;
  if (task.wait != TaskWait::kCaughtUp) return;
  task.wait = TaskWait::kNone;
  task.outcome = TaskResult::kNone;
  task.detail.clear();
}

/// The leader notes no loss while a job works on the shard. So a job that makes a copy count again,
/// although it was filled only from displaced ones, notes the loss itself.
void NoteLossIfAllDisplaced(Draft& draft, const ShardJob& job, ShardId shard,
                            const EntryContext& entry) {
  const ShardNote* stored = ObservationsOf(draft.internal).notes.Find(shard);
  if (stored == nullptr || stored->presence != ShardPresence::kWritten || stored->bytes == 0 ||
      !OwnerDisksInDraft(draft, shard, job.absent).are_all_displaced()) {
    return;
  }
  NoteShards lost{{*stored}};
  lost.notes.front().presence = ShardPresence::kLost;
  lost.notes.front().modified_at = 0;
  ApplyTo(draft, lost, entry);
}

bool WasFoundIncomplete(const Draft& draft, ShardId shard, NodeId node) {
  const ShardVerdict* verdict = ObservationsOf(draft.internal).verdicts.Find(shard);
  return verdict != nullptr &&
         std::ranges::contains(verdict->incomplete, node, &IncompleteCopy::node);
}

}  // namespace

Outcome CheckEvidence(const Cluster& cluster, const Command& command) {
  ChangedDiskSearch search(cluster);
  std::visit(search, command);
  if (search.found() == NodeId()) return {};
  return Rejected(DiskOwnerName(cluster.public_state(), search.found()) +
                  " has changed its disk since it was read; see `status`, and repeat the command");
}

void RevokeEvidence(Draft& draft, NodeId node, DiskKind kind, const EntryContext& entry) {
  const std::string why = DiskOwnerName(draft.state, node) +
                          " has changed its disk since the job was planned; follow the advice of "
                          "`status`, and then repeat the command";
  const std::vector<Ref<ShardJob>> jobs = JobsOf(draft.internal).jobs;
  for (const Ref<ShardJob>& stored : jobs) {
    ShardJob job = *stored;
    std::vector<std::uint32_t> moves;
    bool is_involved = false;
    stored->ForEachUnfinished([&](std::size_t position, ShardTask task) {
      if (task.result != TaskResult::kNone || (node != task.source && node != task.destination &&
                                               !OwnersInDraft(draft, task.shard).Contains(node))) {
        return false;
      }
      is_involved = true;
      if (node == task.source && task.retired == RetiredCopy::kSound)
        task.retired = RetiredCopy::kUnknown;
      if (OutlivesChange(task, node, kind)) {
        RepeatLastMerge(task);
      } else if (ActiveMoveOf(job, task) != nullptr) {
        moves.push_back(task.move);
      } else {
        task.result = TaskResult::kNodeFailed;
        task.detail = ClippedJobText(why);
        if (task.step == TaskStep::kQueued) task.step = TaskStep::kFinished;
      }
      job.tasks.Set(position, Ref<ShardTask>(std::move(task)));
      return false;
    });
    if (!is_involved) continue;
    AbandonMoves(draft, job, moves, TaskResult::kNodeFailed,
                 "the database stays where it is, because " + why, entry);
    StoreJob(draft, std::move(job), entry);
  }
}

Outcome ChangeOwnersForTask(Draft& draft, const ShardJob& job, ShardTask& task,
                            const ChangeShardOwners& change, bool is_merged,
                            const EntryContext& entry) {
  const ShardId shard = task.shard;
  const bool is_sound = !DisksOf(draft.internal).IsDisplaced(shard, change.remove);
  if (draft.internal.feature_level < FeatureLevel::kEvidence) {
    Outcome changed = ApplyTo(draft, change, entry);
    if (changed.ok() && is_merged && is_sound) DropDisplaced(draft, {shard}, NodeId());
    return changed;
  }
  const Disowning disowning =
      JudgeDisowning(DisksOf(draft.internal), shard, OwnersInDraft(draft, shard), job.absent,
                     change.remove, is_merged);
  if (disowning.loses_last_sound_copy) {
    return Rejected(DiskOwnerName(draft.state, change.remove) + " has the last sound copy");
  }
  if (change.add != NodeId()) NoteLossIfAllDisplaced(draft, job, shard, entry);
  if (Outcome changed = ApplyTo(draft, change, entry); !changed.ok()) return changed;
  for (const NodeId node : disowning.filled) DropDisplaced(draft, {shard}, node);
  if (disowning.is_sound && change.remove == task.source && DisownsSource(task.kind) &&
      !WasFoundIncomplete(draft, shard, task.source)) {
    task.retired = RetiredCopy::kSound;
  }
  return {};
}

void LiftProvenMarks(Draft& draft, const ShardJob& job, ShardTask& task, const AdvanceTask& step,
                     const EntryContext& entry) {
  const ShardId shard = task.shard;
  if (task.kind == TaskKind::kRepair && step.result == TaskResult::kDone) {
    if (draft.internal.feature_level >= FeatureLevel::kEvidence) {
      const ShardOwners owners = OwnersInDraft(draft, shard);
      // The repair has not read an absent owner.
      if (std::ranges::any_of(job.absent, [&](NodeId node) { return owners.Contains(node); }))
        return;
      // A repair leaves conflicting values alone, so an old disk still has its outdated ones.
      const OwnerDisks disks = OwnerDisksInDraft(draft, shard, {});
      if (step.differing_values > 0 && !disks.sound.empty() && !disks.old.empty() &&
          !PLANTED(RepairIgnoresConflicts))
        return;
      NoteLossIfAllDisplaced(draft, job, shard, entry);
    }
    DropDisplaced(draft, {shard}, NodeId());
  } else if (step.has_proof && task.retired == RetiredCopy::kSound) {
    // A sound owner also has the writes since the disowning, so a refill from it is better.
    const OwnerDisks owners = OwnerDisksInDraft(draft, shard, {});
    if (!owners.sound.empty() || owners.emptied.empty()) return;
    for (const NodeId node : owners.emptied) DropDisplaced(draft, {shard}, node);
    task.retired = RetiredCopy::kRestored;
  }
}

}  // namespace almanac::model
