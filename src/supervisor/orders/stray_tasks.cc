// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/stray_tasks.h"

#include <set>

#include "model/conditions/evidence.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"

namespace almanac::supervisor {
namespace {

/// A merge deletes the copy. If the owners then return to other volumes, no node has its points.
void WarnOfUnsettledVolumes(PlannedJob* planned) {
  const model::Cluster& cluster = *planned->cluster;
  std::vector<ShardId> shards;
  for (const model::ShardTask& task : planned->tasks) {
    const model::ShardView shard = model::FindShard(cluster, task.shard);
    if (shard && DisksOfOwners(DisksOf(cluster), task.shard, *shard.owners).are_all_displaced()) {
      shards.push_back(task.shard);
    }
  }
  if (shards.empty()) return;
  planned->plan.warnings.push_back(
      "every owner of " + NameShards(shards) +
      " runs on a new or old disk, and only those disks get the points; where values differ, the "
      "owners keep theirs; if you still have an owner's newest volume, mount it first");
}

}  // namespace

Status PlanStrays(const ShardOrder& order, const CensusReport& census, PlannedJob* planned) {
  const DataNodeReport* node = census.Find(order.nodes.at(0));
  if (node == nullptr) return Fail(ErrorCode::kPrecondition, "the data node has left the cluster");
  const std::string& address = node->node.tcp_address;
  if (node->state != DataNodeState::kUp || !node->listing || !node->problem.empty()) {
    return Fail(ErrorCode::kPrecondition, address + " does not list its shards now: it is " +
                                              std::string(node->state_name()) + "; retry later");
  }
  const bool merges = order.kind == OrderKind::kMergeStrays;
  const std::vector<ShardId>& asked = order.strays;
  std::set<ShardId> named(asked.begin(), asked.end());
  std::vector<UnownedCopy> chosen;
  for (const UnownedCopy& copy : node->unowned) {
    if (asked.empty() ? !copy.is_stray() : named.erase(copy.shard) == 0) continue;
    chosen.push_back(copy);
    if (merges && !model::FindShard(*census.cluster, copy.shard)) {
      planned->plan.refusals.push_back(
          {copy.shard, "not in the metadata, so there is nothing to merge it into"});
    } else if (planned->tasks.size() == model::kTasksPerJobMax) {
      ++planned->omitted;
    } else {
      planned->tasks.push_back(
          {.shard = copy.shard,
           .kind = merges ? model::TaskKind::kRetire : model::TaskKind::kErase,
           .source = node->node.id,
           .bytes = copy.bytes,
           .reason = merges ? "adds the copy's points to the owners, deleted points included, and "
                              "then deletes the copy"
                            : "deletes the copy; points that only it holds are lost"});
    }
  }
  // The census leaves out the copies of shards on which a job works.
  for (const auto& [shard, job] : model::BusyShards(model::JobsOf(*census.cluster))) {
    const model::ShardView found = model::FindShard(*census.cluster, shard);
    if (node->listing->Find(shard) == nullptr || (found && found.owners->Contains(node->node.id)) ||
        (!asked.empty() && named.erase(shard) == 0)) {
      continue;
    }
    planned->plan.refusals.push_back({shard, "job " + std::to_string(job.value()) +
                                                 " is working on it; repeat the command later"});
  }
  for (const ShardId shard : named) {
    planned->plan.refusals.push_back({shard, address + " has no stray copy of it; see `strays`"});
  }
  if (merges) WarnOfUnsettledVolumes(planned);
  if (std::string newer = WarnOfNewerCopies(chosen); !newer.empty()) {
    planned->plan.warnings.push_back(std::move(newer));
  }
  return {};
}

}  // namespace almanac::supervisor
