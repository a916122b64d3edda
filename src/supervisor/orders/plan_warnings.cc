// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/plan_warnings.h"

#include <algorithm>
#include <set>
#include <string>

#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/standing.h"

namespace almanac::supervisor {
namespace {

/// Whether the shard has had points, and no data node has a copy of it now.
bool IsGoneEverywhere(const model::Cluster& cluster, const CensusReport& census, ShardId id) {
  const model::ShardView shard = model::FindShard(cluster, id);
  if (!shard || !HasHadPoints(cluster, id)) return false;
  return std::ranges::all_of(census.nodes, [&](const DataNodeReport& node) {
    if (!shard.owners->Contains(node.node.id))
      return !node.listing || node.listing->Find(id) == nullptr;
    return node.is_listed() && node.listing->OmitsWrittenShard(node.node.id, id);
  });
}

void WarnOfOldDiskMerges(PlannedJob* planned) {
  const model::Cluster& cluster = *planned->cluster;
  std::vector<ShardId> merged;
  for (const model::ShardTask& task : planned->tasks) {
    const model::ShardView shard = model::FindShard(cluster, task.shard);
    if (task.kind != model::TaskKind::kRepair || !shard) continue;
    const model::OwnerDisks disks = DisksOfOwners(DisksOf(cluster), task.shard, *shard.owners);
    if (!disks.old.empty() && !disks.sound.empty()) merged.push_back(task.shard);
  }
  if (merged.empty()) return;
  std::ranges::sort(merged);
  planned->plan.warnings.push_back(
      "the job merges a copy from an old disk into " + NameShards(merged) +
      ", so points that were deleted since come back; `heal` replaces such a copy instead");
}

}  // namespace

void WarnOfReplicaMerges(const std::vector<placement::Shard>& shards, PlannedJob* planned) {
  WarnOfOldDiskMerges(planned);
  std::set<ShardId> differing;
  for (const placement::Shard& shard : shards) {
    const model::ShardVerdict* verdict =
        model::ObservationsOf(*planned->cluster).verdicts.Find(shard.id);
    if ((verdict != nullptr && !verdict->incomplete.empty()) ||
        std::ranges::any_of(shard.owners, &placement::Replica::is_incomplete)) {
      differing.insert(shard.id);
    }
  }
  std::vector<ShardId> merged;
  for (const model::ShardTask& task : planned->tasks) {
    if (task.kind != model::TaskKind::kRefill && differing.erase(task.shard) > 0)
      merged.push_back(task.shard);
  }
  if (merged.empty()) return;
  std::ranges::sort(merged);
  planned->plan.warnings.push_back(
      "the job merges the differing replicas of " + NameShards(merged) +
      "; if a node missed a DELETE, repeat it first, or its points come back");
}

void WarnOfLosses(const CensusReport& census, PlannedJob* planned) {
  const std::vector<ShardId> noted = LostShards(*planned->cluster);
  std::set<ShardId> lost;
  for (const model::ShardTask& task : planned->tasks) {
    if (std::ranges::binary_search(noted, task.shard) ||
        IsGoneEverywhere(*planned->cluster, census, task.shard)) {
      lost.insert(task.shard);
    }
  }
  if (lost.empty()) return;
  planned->plan.warnings.push_back(
      "the points of " + NameShards({lost.begin(), lost.end()}) +
      " are lost, except any written since; the job does not bring them back; see `status`");
}

void WarnOfNodesInMaintenance(PlannedJob* planned) {
  for (const placement::Node& node : planned->nodes) {
    if (!node.conditions.Has(fitness::Condition::kMaintenance) ||
        !std::ranges::contains(planned->tasks, node.id, &model::ShardTask::replaced)) {
      continue;
    }
    planned->plan.warnings.push_back(
        fitness::DescribeMaintenance(*planned->cluster, node.id, node.address) +
        "; it may only be rebooting, and the job replaces its copies");
  }
}

void RefuseMoveOfLostShard(const model::Cluster& cluster, const CensusReport& census,
                           placement::Plan* plan) {
  if (plan->moves.empty()) return;
  const ShardId shard = plan->moves.front().shard;
  if (!IsGoneEverywhere(cluster, census, shard)) return;
  plan->moves.clear();
  plan->after = plan->before;
  plan->refusals.push_back(
      {shard,
       "it is lost: its files are gone from every owner, or fail to open; after a power cut, see "
       "docs/power_cuts.md; otherwise put them back, or accept the loss with `give-up-shards " +
           std::to_string(shard.value()) + "`"});
}

}  // namespace almanac::supervisor
