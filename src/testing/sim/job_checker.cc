// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/job_checker.h"

#include <algorithm>
#include <variant>

#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/jobs/copy_records.h"
#include "model/lookups.h"
#include "model/placement/placement.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/judge.h"

namespace almanac::testing::sim {
namespace {

/// Longer than the calls between the leader's last look at a node and the effect.
constexpr std::chrono::milliseconds kUnnoticedStart{150};

/// The first unfinished task on the shard that is no comparison, with its job; or two nulls.
std::pair<const model::ShardJob*, const model::ShardTask*> WorkOn(const model::Cluster& cluster,
                                                                  ShardId shard) {
  for (const auto& job : model::JobsOf(cluster).jobs) {
    const model::ShardTask* found = nullptr;
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (task.shard == shard && task.kind != model::TaskKind::kCompare) found = &task;
      return found != nullptr;
    });
    if (found != nullptr) return {job.get(), found};
  }
  return {};
}

}  // namespace

JobChecker::JobChecker(ShardWorld& world) : world_(world) {
  world.on_entry = std::bind_front(&JobChecker::OnEntry, this);
  world.on_transfer = std::bind_front(&JobChecker::OnTransfer, this);
  world.on_remove = std::bind_front(&JobChecker::OnRemove, this);
}

JobChecker::~JobChecker() {
  world_.on_entry = nullptr;
  world_.on_transfer = nullptr;
  world_.on_remove = nullptr;
}

void JobChecker::Report(const model::Cluster& cluster, ShardId shard, NodeId node,
                        const std::string& what) {
  std::string subject = "the cluster";
  if (const model::ShardTask* task = WorkOn(cluster, shard).second) {
    subject = task->kind == model::TaskKind::kRefill ? "refill" : model::Name(task->kind);
  }
  violations.try_emplace(subject + " " + what, "entry " + std::to_string(world_.commits) +
                                                   ", shard " + std::to_string(shard.value()) +
                                                   ", node " + std::to_string(node.value()));
}

void JobChecker::Drop(ShardId shard, const PointSet& points) {
  History& history = shards.at(shard);
  for (SimHost& node : world_.hosts) {
    if (node.answers() && node.copies.contains(shard)) node.copies.at(shard).points -= points;
  }
  history.dropped |= points;
  std::erase_if(history.settled_values,
                [&](const auto& each) { return points.contains(each.first); });
  history.settled -= points;
}

void JobChecker::Overwrite(ShardId shard, std::uint64_t point) {
  const std::uint64_t value = ++shards.at(shard).values[point];
  for (const NodeId owner : world_.Owners(shard)) {
    SimHost& node = world_.node(owner);
    if (node.answers() && node.copies.contains(shard)) node.copies.at(shard).values[point] = value;
  }
}

void JobChecker::SettleChanges() {
  for (auto& [shard, history] : shards) {
    history.settled_drops = history.dropped;
    history.settled_values = history.values;
  }
}

void JobChecker::Consent(model::JobId job, const model::Cluster& planned) {
  consents_[job] = model::DisksOf(planned);
}

bool JobChecker::HasConsent(const model::Cluster& cluster, ShardId shard, NodeId node) const {
  using enum model::TaskKind;
  const auto [job, task] = WorkOn(cluster, shard);
  if (task == nullptr || !consents_.contains(job->id) ||
      (task->kind != kRepair && task->kind != kRetire && task->kind != kErase)) {
    return false;
  }
  const model::NodeDisk* planned = consents_.at(job->id).Find(node);
  return planned != nullptr &&
         (!first_epochs_.contains(node) || first_epochs_.at(node) <= planned->epoch);
}

bool JobChecker::IsOld(ShardId shard, NodeId node) const {
  const auto& copies = world_.node(node).copies;
  return copies.contains(shard) && copies.at(shard).is_old;
}

bool JobChecker::IsEmptiedWithoutSoundCopy(const model::Cluster& cluster, ShardId shard) const {
  return shards.at(shard).settled.empty() &&
         std::ranges::none_of(world_.Owners(shard), [&](NodeId owner) {
           return world_.node(owner).answers() && world_.node(owner).copies.contains(shard) &&
                  !IsUnrecorded(owner) && !model::DisksOf(cluster).IsDisplaced(shard, owner);
         });
}

bool JobChecker::IsUnrecorded(NodeId node) const {
  return !world_.node(node).IsMarked(world_.cluster());
}

bool JobChecker::HasJustStarted(NodeId node) const {
  return world_.node(node).Uptime() < kUnnoticedStart;
}

PointSet JobChecker::OnlyOn(ShardId shard, NodeId node, const std::vector<NodeId>& others) const {
  const PointSet& settled = shards.at(shard).settled;
  PointSet points = settled & world_.node(node).PointsOf(shard);
  for (const NodeId other : others) points -= world_.node(other).PointsOf(shard);
  return points;
}

void JobChecker::OnEntry(const model::Cluster& before, const model::Command& command) {
  const model::Cluster& after = world_.cluster();
  const auto* record = std::get_if<model::RecordDisk>(&command);
  if (record != nullptr && record->kind >= model::DiskKind::kNew)
    first_epochs_[record->node] = record->epoch;
  for (auto& [shard, history] : shards) {
    const model::ShardNote* note = model::ObservationsOf(after).notes.Find(shard);
    if (note != nullptr && note->presence != model::ShardPresence::kWritten)
      history.is_loss_known = true;
    if (supervisor::IsGivenUp(after, shard)) history.was_given_up = true;
    const model::ShardView was = model::FindShard(before, shard);
    const model::ShardView is = model::FindShard(after, shard);
    if (!was || !is) continue;
    for (const model::ShardOwner& owner : *was.owners) {
      const NodeId node = owner.node_id;
      if (model::FindDataNode(after.public_state(), node) == nullptr) {
        history.is_loss_known = history.is_loss_known || was.owners->size() == 1;
        // The operator has given the shard up, so any copy that its new owner has now counts.
        for (const NodeId heir : world_.Owners(shard)) {
          if (was.owners->size() == 1 && IsOld(shard, heir))
            world_.node(heir).copies.at(shard).is_old = false;
        }
      } else if (!is.owners->Contains(node)) {
        CheckDisowning(before, command, shard, node);
      } else if (model::DisksOf(before).IsDisplaced(shard, node) &&
                 !model::DisksOf(after).IsDisplaced(shard, node)) {
        CheckLifting(before, command, shard, node);
      }
    }
  }
  if (on_entry) on_entry(before, command);
}

void JobChecker::CheckDisowning(const model::Cluster& before, const model::Command& command,
                                ShardId shard, NodeId node) {
  if (model::DisksOf(before).IsDisplaced(shard, node) || IsOld(shard, node) || IsUnrecorded(node))
    return;
  // The leader asks the nodes before a planned step. The undoing of a move, as after a cancel, can
  // know only the recorded disks.
  const auto* step = std::get_if<model::AdvanceTask>(&command);
  const bool has_asked = std::holds_alternative<model::MoveDatabase>(command) ||
                         (step != nullptr && step->owners && step->owners->shard == shard &&
                          step->owners->remove == node);
  const std::vector<NodeId> owners = world_.Owners(shard);
  const auto is_excused = [&](NodeId owner) {
    return IsUnrecorded(owner) &&
           (!has_asked || !world_.node(owner).answers() || HasJustStarted(owner));
  };
  if (!OnlyOn(shard, node, owners).empty() && std::ranges::none_of(owners, is_excused)) {
    Report(before, shard, node, "disowns the last sound copy");
  }
}

void JobChecker::CheckLifting(const model::Cluster& before, const model::Command& command,
                              ShardId shard, NodeId node) {
  if (IsUnrecorded(node)) return;  // Its record will mark the copy again.
  // The copy's own disk has returned, or the operator has accepted the copy as it is.
  const bool needs_proof = !std::holds_alternative<model::RecordDisk>(command) &&
                           !supervisor::IsGivenUp(world_.cluster(), shard);
  bool is_proven =
      !IsOld(shard, node) || HasConsent(before, shard, node) || shards.at(shard).settled.empty();
  for (const model::ShardOwner& owner : *model::FindShard(before, shard).owners) {
    is_proven =
        is_proven && (IsOld(shard, owner.node_id) || OnlyOn(shard, owner.node_id, {node}).empty());
  }
  if (needs_proof && !is_proven) Report(before, shard, node, "lifts a mark without proof");
  if (!IsOld(shard, node)) return;
  if (IsEmptiedWithoutSoundCopy(before, shard)) shards.at(shard).settled_drops.clear();
  world_.node(node).copies.at(shard).is_old = false;
}

void JobChecker::OnTransfer(ShardId shard, NodeId source, const SimCopy& copy,
                            const PointSet& points) {
  if (!copy.is_old) return;
  const bool has_consent = HasConsent(world_.cluster(), shard, source);
  History& history = shards.at(shard);
  for (const std::uint64_t point : points.List()) {
    if (has_consent) {
      history.settled_drops.erase(point);
      history.settled_values.erase(point);
    } else if (history.dropped.contains(point)) {
      Report(world_.cluster(), shard, source, "spreads a dropped point from an old disk");
    } else if (history.values.contains(point) && copy.ValueOf(point) < history.values.at(point)) {
      Report(world_.cluster(), shard, source, "spreads an overwritten value from an old disk");
    }
  }
}

void JobChecker::OnRemove(ShardId shard, NodeId node) {
  const model::ShardView view = model::FindShard(world_.cluster(), shard);
  const std::vector<NodeId> owners = world_.Owners(shard);
  if (!view || !view.is_live || supervisor::IsGivenUp(world_.cluster(), shard)) return;
  // An interrupted upload is removed at once, because no node can read it and it may fill the disk.
  // A whole one may go once the operator has given the shard up, even if writes have followed.
  const model::CopyRecord* record = model::CopyRecordsOf(world_.cluster()).Find(shard, node);
  if (record != nullptr && record->origin == model::CopyOrigin::kUnfinished &&
      (shards.at(shard).was_given_up || OnlyOn(shard, node, {}) != shards.at(shard).settled)) {
    return;
  }
  const auto has_consent = [&](NodeId each) { return HasConsent(world_.cluster(), shard, each); };
  const auto is_unnoticed = [&](NodeId owner) {
    return HasJustStarted(owner) || (IsUnrecorded(owner) && !world_.node(owner).answers());
  };
  const model::ShardTask* task = WorkOn(world_.cluster(), shard).second;
  const bool is_ordered = task != nullptr && task->kind == model::TaskKind::kErase &&
                          has_consent(node) && std::ranges::all_of(owners, has_consent);
  if (!is_ordered && !OnlyOn(shard, node, owners).empty() &&
      std::ranges::none_of(owners, is_unnoticed)) {
    Report(world_.cluster(), shard, node, "deletes points that no owner has");
  }
}

bool JobChecker::AwaitsRecordOfLoss() const {
  const model::Cluster& cluster = world_.cluster();
  return std::ranges::any_of(shards, [&](const auto& each) {
    const model::ShardView shard = model::FindShard(cluster, each.first);
    return shard && !each.second.is_loss_known &&
           model::DisksOfOwners(model::DisksOf(cluster), each.first, *shard.owners)
               .are_all_displaced();
  });
}

void JobChecker::CheckValues() {
  const auto census = world_.TakeCensus();
  const model::Cluster& cluster = world_.cluster();
  const supervisor::fitness::Judge judge({*census, cluster, world_.wall_now()});
  for (const auto& [shard, history] : shards) {
    if (history.is_loss_known || IsEmptiedWithoutSoundCopy(cluster, shard)) continue;
    for (const supervisor::fitness::JudgedCopy& copy : judge.OfShard(shard).copies) {
      const NodeId owner = copy.id();
      // A mark protects queries only if the judge bars the copy.
      const bool is_barred = model::DisksOf(cluster).IsDisplaced(shard, owner) &&
                             !IsFit(copy.conditions, supervisor::fitness::Purpose::kRead);
      if (is_barred || IsUnrecorded(owner)) continue;
      const SimHost& node = world_.node(owner);
      for (const std::uint64_t point : node.PointsOf(shard).List()) {
        const auto value = history.settled_values.find(point);
        if (history.settled_drops.contains(point)) {
          Report(cluster, shard, owner, "serves a revived point");
        } else if (value != history.settled_values.end() &&
                   node.copies.at(shard).ValueOf(point) < value->second) {
          Report(cluster, shard, owner, "serves a stale value");
        }
      }
    }
  }
}

void JobChecker::CheckEnd() {
  const auto metadata = world_.metadata();
  const model::Cluster& cluster = *metadata;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      Report(cluster, task.shard, task.source, "does not end");
      return true;
    });
  }
  for (const auto& [shard, history] : shards) {
    for (const NodeId owner : world_.Owners(shard)) {
      if (history.is_loss_known || IsUnrecorded(owner) ||
          model::DisksOf(cluster).IsDisplaced(shard, owner))
        continue;
      if ((history.settled - world_.node(owner).PointsOf(shard)).empty()) continue;
      Report(cluster, shard, owner, "counts an incomplete copy as sound");
    }
  }
  CheckValues();
}

void JobChecker::CheckHomes(const std::string& database, model::UnixNanos time) {
  const auto first = std::ranges::find_if(shards, [&](const auto& each) {
    const model::ShardView shard = model::FindShard(world_.cluster(), each.first);
    return shard && shard.is_live && shard.database->name == database;
  });
  if (first == shards.end() || model::IsSplit(*model::FindDatabase(world_.cluster(), database)))
    return;
  std::vector<NodeId> owners = world_.Owners(first->first);
  // New groups rightly avoid the owners that a failed drain or heal has left.
  std::erase_if(owners, [&](NodeId node) {
    return !world_.node(node).answers() ||
           model::PlacementOf(world_.cluster()).MarksOf(node).is_draining;
  });
  world_.Commit(model::CreateShardGroup{database, "rp", time});
  std::vector<NodeId> homes = world_.Owners(world_.cluster().public_state().max_shard_id);
  std::erase_if(homes, [&](NodeId node) { return !world_.node(node).answers(); });
  std::ranges::sort(owners);
  std::ranges::sort(homes);
  // The numbers differ if a job has failed to bring the shards to the replication factor.
  if (!std::ranges::includes(owners, homes) && !std::ranges::includes(homes, owners)) {
    Report(world_.cluster(), first->first, homes.front(), "has homes that are not the owners");
  }
}

}  // namespace almanac::testing::sim
