// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/disks/refill_plan.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "model/conditions/evidence.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/census/job_history.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/judge.h"

namespace almanac::supervisor {
namespace {

using CopyKey = std::pair<ShardId, NodeId>;

class RefillPlanner {
 public:
  RefillPlanner(const model::Cluster& cluster, const CensusReport& census, Refiller refiller)
      : cluster_(cluster),
        census_(census),
        judge_(fitness::Evidence{census, cluster}),
        refiller_(refiller),
        busy_(model::BusyShards(model::JobsOf(cluster))) {}

  void Consider(const model::NodeDisk& disk, const model::DisplacedCopy& copy) {
    const model::ShardView shard = model::FindShard(cluster_, copy.shard);
    if (!shard || !shard.is_live || !shard.owners->Contains(disk.node)) {
      return plan_.sound.push_back({copy.shard, disk.node});
    }
    if (busy_.contains(copy.shard) || !IsListedSince(disk.node, disk)) return;
    if (HadNoPoints(copy.shard, *shard.owners, disk) && !HasBetterCopy(copy.shard, disk.node)) {
      return plan_.sound.push_back({copy.shard, disk.node});
    }
    model::ShardTask task = RefillOf(copy.shard, disk);
    if (task.source == NodeId()) return;
    if (refiller_ == Refiller::kOperator ||
        (refiller_ == Refiller::kLeader && disk.kind != model::DiskKind::kForeign)) {
      plan_.job.tasks.push_back(std::move(task));
    } else if (copy.epoch != 0) {
      plan_.outdated.push_back({copy.shard, disk.node});
    }
  }

  void Repeat(const CopyKey& copy) {
    const model::NodeDisk* disk = model::DisksOf(cluster_).Find(copy.second);
    if (disk == nullptr || busy_.contains(copy.first) || !IsListedSince(disk->node, *disk)) return;
    if (census_.Find(disk->node)->is_detached) return;  // It would fail again until add-data.
    model::ShardTask task = RefillOf(copy.first, *disk);
    if (task.source != NodeId()) plan_.job.tasks.push_back(std::move(task));
  }

  [[nodiscard]] model::SettleCopies Finish(WallTime now) && {
    std::vector<model::ShardTask>& tasks = plan_.job.tasks;
    SortRefills(now, &tasks);
    plan_.job.disks_as_of = model::DisksAsOf(cluster_);
    tasks.resize(std::min(tasks.size(), model::kTasksPerJobMax));
    plan_.sound.resize(std::min(plan_.sound.size(), model::kTasksPerJobMax));
    plan_.outdated.resize(std::min(plan_.outdated.size(), model::kTasksPerJobMax));
    plan_.job.absent = fitness::Judge(census_).AbsentNodes();
    return std::move(plan_);
  }

 private:
  /// Makes the refills of one database on one node consecutive, from the newest group to the
  /// oldest, which is the order in which they join. The databases that take writes come first.
  void SortRefills(WallTime now, std::vector<model::ShardTask>* tasks) const {
    std::map<ShardId, model::ShardView> shards;
    std::set<const model::Database*> written;
    for (const model::ShardTask& task : *tasks) {
      const model::ShardView& shard = shards[task.shard] = model::FindShard(cluster_, task.shard);
      // A new disk has a copy only if the shard has taken writes since the node's start.
      if (shard.group->Covers(now.unix_nanos) || census_.BytesOf(task.destination, task.shard)) {
        written.insert(shard.database);
      }
    }
    std::ranges::stable_sort(*tasks, {}, [&](const model::ShardTask& task) {
      const model::ShardView& shard = shards.at(task.shard);
      return std::tuple(!written.contains(shard.database), std::string_view(shard.database->name),
                        task.destination, ~shard.group->effective_end());
    });
  }

  /// Returns whether the node's listing shows its recorded disk, and was taken after the change of
  /// disk `changed` was recorded.
  [[nodiscard]] bool IsListedSince(NodeId id, const model::NodeDisk& changed) const {
    const DataNodeReport* node = census_.Find(id);
    if (node == nullptr || !node->is_listed() || node->is_starting) return false;
    const std::uint64_t shown = node->listing->disk.shown;
    return shown != 0 && shown == RecordedEpoch(cluster_, id) &&
           RecordedEpoch(*node->listing->cluster, changed.node) == changed.epoch;
  }

  [[nodiscard]] bool HadNoPoints(ShardId shard, const model::ShardOwners& owners,
                                 const model::NodeDisk& disk) const {
    return !HasHadPoints(cluster_, shard) &&
           std::ranges::all_of(owners.list(), [&](const model::ShardOwner& owner) {
             const NodeId id = owner.node_id;
             return id == disk.node ||
                    (IsListedSince(id, disk) &&
                     (model::DisksOf(cluster_).IsDisplaced(shard, id) ||
                      census_.BytesOf(id, shard).value_or(0) <= datanode::kBytesWithoutAPointMax));
           });
  }

  [[nodiscard]] bool HasBetterCopy(ShardId shard, NodeId node) const {
    const fitness::JudgedShard judged = judge_.OfShard(shard);
    const fitness::JudgedCopy* copy = judged.Find(node);
    return copy != nullptr && copy->conditions.Has(fitness::Condition::kDisplaced);
  }

  /// Returns a refill whose source is the owner with the largest valid copy. The source is 0 if no
  /// owner qualifies.
  [[nodiscard]] model::ShardTask RefillOf(ShardId shard, const model::NodeDisk& disk) const {
    model::ShardTask task{.shard = shard,
                          .kind = model::TaskKind::kRefill,
                          .destination = disk.node,
                          .replaced = disk.node,
                          .reason = disk.may_hold_deleted_points()
                                        ? "the node runs on an old disk, which is not merged"
                                        : "the node has lost its copy"};
    const fitness::Purpose purpose = refiller_ == Refiller::kOperator
                                         ? fitness::Purpose::kRefillSource
                                         : fitness::Purpose::kAutoRefillSource;
    for (const fitness::JudgedCopy& copy : judge_.OfShard(shard).copies) {
      const NodeId id = copy.id();
      const std::optional<std::uint64_t> bytes = census_.BytesOf(id, shard);
      if (id == disk.node || !bytes || *bytes < task.bytes || !IsFit(copy.conditions, purpose) ||
          !IsListedSince(id, disk)) {
        continue;
      }
      task.source = id;
      task.bytes = *bytes;
    }
    return task;
  }

  const model::Cluster& cluster_;
  const CensusReport& census_;
  const fitness::Judge judge_;
  const Refiller refiller_;
  const std::map<ShardId, model::JobId> busy_;
  model::SettleCopies plan_{{.kind = model::JobKind::kHeal, .description = "automatic refill"}};
};

}  // namespace

model::SettleCopies PlanRefills(const model::Cluster& cluster, const CensusReport& census,
                                Refiller refiller, WallTime now) {
  RefillPlanner planner(cluster, census, refiller);
  for (const model::NodeDisk& disk : model::DisksOf(cluster).nodes) {
    for (const model::DisplacedCopy& copy : disk.displaced) planner.Consider(disk, copy);
  }
  // `heal` adds the owners that a shard lacks by its own rules.
  if (refiller == Refiller::kLeader) {
    for (const CopyKey& copy : FailedRefills(cluster)) planner.Repeat(copy);
  }
  return std::move(planner).Finish(now);
}

void AddRefills(const model::Cluster& cluster, const CensusReport& census, WallTime now,
                std::vector<model::ShardTask>* tasks) {
  std::vector<model::ShardTask> all =
      PlanRefills(cluster, census, Refiller::kOperator, now).job.tasks;
  std::set<ShardId> planned;
  for (const model::ShardTask& task : all) planned.insert(task.shard);
  std::erase_if(*tasks, [&](const model::ShardTask& task) {
    return task.kind == model::TaskKind::kRepair && planned.contains(task.shard);
  });
  for (const model::ShardTask& task : *tasks) planned.insert(task.shard);
  all.insert(all.end(), tasks->begin(), tasks->end());
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  for (const model::NodeDisk& disk : model::DisksOf(cluster).nodes) {
    for (const model::DisplacedCopy& copy : disk.displaced) {
      const model::ShardView shard = model::FindShard(cluster, copy.shard);
      if (!shard || !shard.is_live || shard.owners->size() < 2 || busy.contains(copy.shard))
        continue;
      const auto is_displaced = [&](const model::ShardOwner& owner) {
        return census.BytesOf(owner.node_id, copy.shard) &&
               model::DisksOf(cluster).IsDisplaced(copy.shard, owner.node_id);
      };
      if (!std::ranges::all_of(shard.owners->list(), is_displaced)) continue;
      if (!planned.insert(copy.shard).second) continue;
      all.push_back({.shard = copy.shard,
                     .kind = model::TaskKind::kRepair,
                     .reason = "merges its replicas, which are all on other disks than before"});
    }
  }
  all.resize(std::min(all.size(), model::kTasksPerJobMax));
  *tasks = std::move(all);
}

}  // namespace almanac::supervisor
