// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/judge.h"

#include <algorithm>

#include "base/planted.h"
#include "model/conditions/evidence.h"
#include "model/conditions/gaps.h"
#include "model/conditions/maintenance.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "model/placement/placement.h"
#include "supervisor/census/job_history.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/claims.h"
#include "supervisor/losses/catch_up_watch.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::supervisor::fitness {
namespace {

using enum Condition;

/// A node that has been down for less than this may only be rebooting.
constexpr std::chrono::minutes kRebootTimeMax{10};

/// The earliest time at which a node was seen to hold points of the shard. Nodes that do not own it
/// count only if no owner has points.
std::optional<Instant> FirstSeenWithPoints(const CensusReport& census, const JudgedShard& shard) {
  std::optional<Instant> first;
  const auto see = [&](const DataNodeReport& node) {
    const ListedCopy* copy = node.listing ? node.listing->Find(shard.id) : nullptr;
    if (copy == nullptr || !copy->has_points()) return;
    first = std::min(first.value_or(Instant::max()), copy->seen_since);
  };
  for (const JudgedCopy& copy : shard.copies) see(*copy.node);
  if (first) return first;
  for (const DataNodeReport& node : census.nodes) {
    const auto copy = std::ranges::lower_bound(node.unowned, shard.id, {}, &UnownedCopy::shard);
    if (copy != node.unowned.end() && copy->shard == shard.id &&
        copy->bytes > datanode::kBytesWithoutAPointMax && copy->can_be_merged()) {
      see(node);
    }
  }
  return first;
}

/// Whether a listing that omits the shard proves that the copy is missing: the node owned the
/// shard, and the first write had had time to reach it.
bool ProvesAbsence(const ShardListing& listing, NodeId node, ShardId shard, Instant written_by) {
  if (listing.asked_at < written_by + kFirstWriteSpread) return false;
  const auto then = model::FindShard(*listing.cluster, shard);
  return then && then.owners->Contains(node);
}

/// Whether the node's listing lacks the recorded disk marker. Other markers do not matter.
bool LacksMarker(const model::Cluster& cluster, const DataNodeReport& node) {
  if (!node.listing) return false;
  const DiskFinding& disk = node.listing->disk;
  return disk.shown != disk.recorded && disk.recorded == RecordedEpoch(cluster, node.node.id);
}

bool NamesNode(const std::vector<model::IncompleteCopy>& copies, NodeId node) {
  return std::ranges::contains(copies, node, &model::IncompleteCopy::node);
}

/// No comparison knows which replica is right, so a conflict concerns all of them. A displaced copy
/// is the exception, because it is known to be outdated.
void MarkConflict(JudgedShard* judged) {
  const auto is_current = [](const JudgedCopy& copy) { return !copy.conditions.Has(kDisplaced); };
  if (std::ranges::count_if(judged->copies, is_current) < 2) return;
  for (JudgedCopy& copy : judged->copies) copy.conditions.Set(kConflicting, is_current(copy));
}

/// Without debts if none is recorded.
const model::Absence& AbsenceIn(const model::Cluster& cluster, NodeId node) {
  static const model::Absence none;
  const std::vector<model::Absence>& absences = model::ObservationsOf(cluster).absences;
  const auto found = std::ranges::lower_bound(absences, node, {}, &model::Absence::node);
  return found == absences.end() || found->node != node ? none : *found;
}

/// Translates the cause of a doubt. The table says what each condition bars.
Conditions ConditionsOf(model::DoubtCause cause, bool is_omitted) {
  using Cause = model::DoubtCause;
  switch (cause) {
    case Cause::kJoining:
      return {kJoining};
    case Cause::kDroppedHandoff:
      return {kHandoffDropped};
    case Cause::kVanished:
      return is_omitted ? Conditions{kMissing, kWritesMissed} : Conditions{kWritesMissed};
    case Cause::kUnopened:
    case Cause::kLostPoints:
      return is_omitted ? Conditions{kMissing, kWritesMissed} : Conditions{kPointsLost};
    case Cause::kUnloaded:
      return {kUnreadable};
    case Cause::kMissedWrites:
    case Cause::kRecreated:
      break;
  }
  return {kWritesMissed};
}

}  // namespace

const JudgedCopy* JudgedShard::Find(NodeId node) const {
  const auto found = std::ranges::find(copies, node, &JudgedCopy::id);
  return found == copies.end() ? nullptr : &*found;
}

Judge::Judge(const Evidence& evidence)
    : evidence_(evidence),
      claims_(HeldClaims(evidence.cluster, evidence.now)),
      filling_(model::GapsOf(evidence.cluster).Filling()) {
  nodes_.reserve(census().nodes.size());
  for (const DataNodeReport& node : census().nodes) {
    nodes_.push_back(DeriveNodeConditions(node));
    // A node that is down or hung cannot be asked, so its last known handoff queues are used.
    if (!node.activity) continue;
    queued_.insert_range(node.activity->pending);
    stuck_.insert_range(node.activity->stuck);
  }
}

Conditions Judge::MarksOf(NodeId id) const {
  Conditions is;
  is.Set(kMaintenance, model::IsInMaintenance(cluster(), id, now()));
  is.Set(kDraining, model::PlacementOf(cluster()).MarksOf(id).is_draining);
  is.Set(kFull, model::ObservationsOf(cluster()).Has(id, model::NodeCondition::kFull));
  return is;
}

bool Judge::HasNewerAbsence(NodeId id) const {
  return !census().review && &cluster() != census().cluster.get() &&
         AbsenceIn(cluster(), id) != AbsenceIn(*census().cluster, id);
}

const model::Absence& Judge::BindingAbsence(NodeId id) const {
  const bool awaits_commit = std::ranges::contains(census().absences, id, &model::Absence::node);
  return AbsenceIn(cluster(), awaits_commit || HasNewerAbsence(id) ? id : NodeId());
}

bool Judge::IsHeldByRecord(NodeId id) const {
  return IsHeldForCatchUp(BindingAbsence(id), model::ObservationsOf(cluster()), now());
}

bool Judge::IsOwedOnlyBySilentSenders(NodeId id) const {
  if (HasNewerAbsence(id)) {
    const model::Absence& record = AbsenceIn(cluster(), id);
    return !record.is_away() && std::ranges::all_of(record.debts, [&](const model::Debt& debt) {
      return AbsenceIn(cluster(), debt.sender).is_away();
    });
  }
  const DataNodeReport* node = census().Find(id);
  return node != nullptr && node->backlog && node->backlog->empty();
}

bool Judge::IsOwedOnlyBySilentSenders(NodeId id, const JudgedShard& shard) const {
  const auto is_of_running_owner = [&](const model::Debt& debt) {
    const JudgedCopy* copy = shard.Find(debt.sender);
    return copy != nullptr && !copy->conditions.Has(kDown) && Covers(debt, shard.id);
  };
  if (std::ranges::any_of(AbsenceIn(cluster(), id).debts, is_of_running_owner)) return false;
  const DataNodeReport* node = census().Find(id);
  if (node == nullptr || HasNewerAbsence(id)) return IsOwedOnlyBySilentSenders(id);
  return node->backlog && !node->backlog->contains(shard.id);
}

Conditions Judge::DeriveNodeConditions(const DataNodeReport& node) const {
  const Instant instant = census().taken_at;
  Conditions is = MarksOf(node.node.id);
  is.Set(kRefused, node.is_refused);
  is.Set(kUnresolved, node.is_unresolved);
  if (node.state == DataNodeState::kDown) {
    is.Set(kJustDown, instant - node.down_since.value_or(instant) < kRebootTimeMax);
    return is.With({kDown});
  }
  is.Set(kDetached, node.is_detached);
  is.Set(kWrongClock, node.clock_error != Duration());
  if (node.is_hung) return is.With({kHung});
  is.Set(kStarting, node.is_starting || node.node.id == evidence_.restarted);
  if (node.is_catching_up && !HasNewerAbsence(node.node.id)) {
    is.Set(IsHeldForCatchUp(node, instant) ? kCatchingUp : kOverdue);
  }
  if (IsHeldByRecord(node.node.id)) is.Set(kCatchingUp);
  if (const WriteFault* fault = node.write_fault()) {
    // kTimeout and the causes after it are failures to reach another owner.
    is.Set(fault->cause < WriteFailure::kTimeout ? kWritesFailing : kWritesBlocked);
  }
  const std::optional<Instant>& since = evidence_.since;
  is.Set(kUnlisted, !node.listing || !node.problem.empty() ||
                        (since && (!node.is_listed() || node.listing->asked_at < *since)));
  is.Set(kDiskUnknown, HasUnrecordedDisk(cluster(), node) || LacksMarker(cluster(), node));
  if (!node.activity_problem.empty()) {
    is.Set(node.hides_statistics ? kQueuesHidden : kQueuesUnknown);
  } else if (since && (!node.activity || node.activity->asked_at < *since)) {
    is.Set(kQueuesUnknown);
  }
  return is;
}

std::size_t Judge::CountShardsToRefill(NodeId id) const {
  if (!shards_to_refill_) {
    shards_to_refill_ = CountOpenRefills(cluster());
    if (census().shards) {
      for (const auto& [node, count] : census().shards->displaced)
        (*shards_to_refill_)[node] += count;
    }
  }
  const auto found = shards_to_refill_->find(id);
  return found == shards_to_refill_->end() ? 0 : found->second;
}

const std::map<NodeId, JoiningCopies>& Judge::Joining() const {
  if (joining_) return *joining_;
  std::map<NodeId, JoiningCopies> found;
  for (const auto& job : model::JobsOf(cluster()).jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (!task.is_behind) return false;
      const model::CopyState state = StateOfCopy(census(), cluster(), task.shard, task.destination);
      const model::Doubt* doubt = FindDoubt(state, model::DoubtCause::kJoining);
      const model::ShardView shard = model::FindShard(cluster(), task.shard);
      if (doubt == nullptr || !shard || !IsKept(*shard.database, *shard.group)) return false;
      JoiningCopies& own = found[task.destination];
      if (own.shards.empty() || doubt->opened_in < own.since) own.since = doubt->opened_in;
      own.shards.push_back(task.shard);
      return false;
    });
  }
  return joining_.emplace(std::move(found));
}

std::vector<NodeId> Judge::AbsentNodes() const {
  std::vector<NodeId> absent;
  for (const DataNodeReport& node : census().nodes) {
    if (OfNode(node.node.id).Has(Condition::kDown)) absent.push_back(node.node.id);
  }
  return absent;
}

Conditions Judge::OfNode(NodeId id) const {
  const DataNodeReport* node = census().Find(id);
  Conditions is = node == nullptr ? MarksOf(id).With({kUnlisted})
                                  : nodes_[static_cast<std::size_t>(node - census().nodes.data())];
  if (node == nullptr) is.Set(kCatchingUp, IsHeldByRecord(id));
  is.Set(kRefilling, CountShardsToRefill(id) > 0);
  is.Set(kDamaged, census().shards && census().shards->damaged.contains(id));
  is.Set(kLagging, Joining().contains(id));
  return is;
}

JudgedShard Judge::OfShard(const model::Shard& shard) const {
  JudgedShard judged{shard.id};
  judged.copies.reserve(shard.owners.size());
  const model::ShardView view =
      claims_.empty() ? model::ShardView() : model::FindShard(cluster(), shard.id);
  const bool is_claimed = view && claims_.contains(ClaimKey(view.database->name));
  for (const model::ShardOwner& owner : shard.owners) {
    const DataNodeReport* node = census().Find(owner.node_id);
    // SetData can name an owner twice.
    if (node == nullptr || judged.Find(owner.node_id) != nullptr) continue;
    judged.copies.push_back({node, nodes_[static_cast<std::size_t>(node - census().nodes.data())]});
    judged.copies.back().conditions.Set(kClaimed, is_claimed);
  }
  AddListings(shard, &judged);
  AddDisks(&judged);
  if (judged.copies.size() > 1) {
    AddComparisons(shard, &judged);
    AddQueues(&judged);
  }
  AddDoubts(&judged);
  return judged;
}

JudgedShard Judge::OfShard(ShardId id) const {
  const model::ShardView shard = model::FindShard(cluster(), id);
  if (!shard) return {id};
  return OfShard(*std::ranges::find(shard.group->shards, id, &model::Shard::id));
}

JudgedShard Judge::OfShardToDrop(const model::Shard& shard) const {
  if (!left_in_conflict_) left_in_conflict_ = ShardsLeftInConflict(cluster());
  JudgedShard judged = OfShard(shard);
  if (left_in_conflict_->contains(shard.id)) MarkConflict(&judged);
  return judged;
}

void Judge::AddListings(const model::Shard& shard, JudgedShard* judged) const {
  const std::optional<Instant> written_by = FirstSeenWithPoints(census(), *judged);
  judged->is_written = written_by.has_value();
  for (JudgedCopy& copy : judged->copies) {
    const ShardListing* listing = copy.node->listing.get();
    if (listing == nullptr || copy.conditions.Has(kDown)) continue;
    if (const ListedCopy* listed = listing->Find(shard.id)) {
      copy.conditions.Set(kUnreadable, listed->has_error);
      copy.is_damaged = listed->stays_unreadable;
    } else if (!IsGivenUp(cluster(), shard.id) && !written_by &&
               listing->OmitsWrittenShard(copy.id(), shard.id)) {
      copy.conditions.Set(kMissing);
    } else if (written_by) {
      const bool is_absent = ProvesAbsence(*listing, copy.id(), shard.id, *written_by);
      copy.conditions.Set(is_absent ? kMissing : kUnconfirmed);
    }
  }
}

// A copy whose node has changed its disk is kDisplaced if another owner may have the points. If all
// points were deleted, an owner's empty copy is also better than an old disk that still has them.
// Otherwise no better copy exists, and it is only kOtherDisk.
void Judge::AddDisks(JudgedShard* judged) const {
  const auto bytes_of = [&](const JudgedCopy& copy) {
    return census().BytesOf(copy.id(), judged->id);
  };
  bool is_any_displaced = false;
  bool may_revive = false;
  for (JudgedCopy& copy : judged->copies) {
    if (!IsDisplaced(cluster(), *copy.node, judged->id)) continue;
    copy.conditions.Set(kOtherDisk);
    const model::NodeDisk* disk = model::DisksOf(cluster()).Find(copy.id());
    copy.conditions.Set(kOldDisk, disk != nullptr && disk->may_hold_deleted_points());
    is_any_displaced = true;
    may_revive = may_revive || (copy.conditions.Has(kOldDisk) &&
                                bytes_of(copy) > datanode::kBytesWithoutAPointMax);
  }
  if (PLANTED(OldDiskBeatsEmptyCopy)) may_revive = false;
  const auto is_better = [&](const JudgedCopy& copy) {
    return !copy.conditions.Has(kOtherDisk) &&
           (HasHadPoints(cluster(), judged->id) ||
            bytes_of(copy) > datanode::kBytesWithoutAPointMax || (may_revive && bytes_of(copy)));
  };
  if (!is_any_displaced || std::ranges::none_of(judged->copies, is_better)) return;
  for (JudgedCopy& copy : judged->copies) {
    if (!copy.conditions.Has(kOtherDisk)) continue;
    copy.conditions = copy.conditions.Without({kOtherDisk}).With({kDisplaced});
  }
}

void Judge::AddComparisons(const model::Shard& shard, JudgedShard* judged) const {
  const model::ShardVerdict* verdict = model::ObservationsOf(cluster()).verdicts.Find(shard.id);
  const bool is_clean = verdict != nullptr && verdict->is_clean();
  if (verdict != nullptr && verdict->conflicts > 0) MarkConflict(judged);
  for (JudgedCopy& copy : judged->copies) {
    if (verdict != nullptr) {
      copy.conditions.Set(kIncomplete, NamesNode(verdict->incomplete, copy.id()));
      copy.conditions.Set(kUnindexed, NamesNode(verdict->unindexed, copy.id()));
      copy.conditions.Set(kIncomparable, !verdict->problem.empty());
    }
    // If the listings have not changed since a clean comparison, the lost log held no points.
    copy.conditions.Set(
        kLogLost,
        judged->is_written &&
            HasLostLogSince(cluster(), copy.id(), shard.id, is_clean ? verdict : nullptr) &&
            !(is_clean && census().HashOfListings(shard) == verdict->listings) &&
            !IsLogLossRepaired(shard.id, copy.id()));
  }
}

void Judge::AddQueues(JudgedShard* judged) const {
  for (JudgedCopy& copy : judged->copies) {
    if (copy.node->awaits_queues || copy.node->behind.contains(judged->id)) {
      copy.conditions.Set(kBehind, !HasNewerAbsence(copy.id()));
    }
    if (!copy.conditions.Has(kDown) && IsOwed(BindingAbsence(copy.id()), judged->id)) {
      copy.conditions.Set(kBehind);
    }
    copy.conditions.Set(kQueued, queued_.contains({copy.id(), judged->id}));
    copy.is_stuck = stuck_.contains({copy.id(), judged->id});
  }
}

void Judge::AddDoubts(JudgedShard* judged) const {
  const ShardId shard = judged->id;
  if (IsGivenUp(cluster(), shard)) return;
  const auto may_be_better = [&](const JudgedCopy& other) {
    return !HasStartedWithoutFiles(census(), shard, other.id()) &&
           census().BytesOf(other.id(), shard) > datanode::kBytesWithoutAPointMax;
  };
  for (JudgedCopy& copy : judged->copies) {
    const bool is_omitted = copy.node->listing && copy.node->listing->Find(shard) == nullptr;
    const model::CopyState state = StateOfCopy(census(), cluster(), shard, copy.id());
    for (const model::Doubt& doubt : state.doubts) {
      copy.conditions = copy.conditions.With(ConditionsOf(doubt.cause, is_omitted));
      copy.is_damaged = copy.is_damaged || doubt.cause >= model::DoubtCause::kUnopened;
    }
    copy.conditions.Set(kFilling, filling_.contains({shard, copy.id()}));
    if (copy.conditions.Has(kMissing)) copy.conditions.Set(kUnconfirmed, false);
    if (judged->copies.size() == 1) copy.conditions.Set(kWritesMissed, false);
    // If all owners are alike, each must be able to stop for the restart that ends the condition.
    copy.conditions.Set(kUnloaded, HasStartedWithoutFiles(census(), shard, copy.id()) &&
                                       std::ranges::any_of(judged->copies, may_be_better));
  }
}

bool Judge::IsLogLossRepaired(ShardId shard, NodeId node) const {
  const model::ShardJob* repair = LastRepairOf(shard);
  return repair != nullptr && !IsLogLostAfter(*model::DisksOf(cluster()).Find(node),
                                              repair->disks_as_of, repair->started_at);
}

const model::ShardJob* Judge::LastRepairOf(ShardId shard) const {
  if (!repairs_) repairs_ = LastRepairs(cluster());
  const auto found = repairs_->find(shard);
  return found != repairs_->end() ? found->second : nullptr;
}

}  // namespace almanac::supervisor::fitness
