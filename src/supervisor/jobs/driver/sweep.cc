// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/driver/sweep.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>

#include "base/log.h"
#include "model/backups/restores.h"
#include "model/conditions/evidence.h"
#include "model/jobs/copy_records.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/census/shard_notes.h"

namespace almanac::supervisor {
namespace {

/// Outlasts any likely outage of a sender. Handoff that arrives later leaves an unrecorded stray.
constexpr Duration kLateHandoffMax = std::chrono::hours(8 * 24);

}  // namespace

SweepPlan PlanSweep(const model::Cluster& cluster, const CensusReport& report, WallTime now) {
  using model::CopyOrigin;
  SweepPlan plan{{.kind = model::JobKind::kSweep, .description = "clean up after earlier jobs"},
                 {}};
  plan.job.disks_as_of = model::DisksAsOf(cluster);
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  const std::vector<ShardId> lost = LostShards(cluster);
  // A node that is down may hold a queue for a former owner's copy.
  const bool are_all_up = std::ranges::all_of(report.nodes, &DataNodeReport::is_listed);
  std::map<NodeId, decltype(model::BusyShards(model::JobsOf(cluster)))> busy_when_listed;
  for (const DataNodeReport& node : report.nodes) {
    if (!node.is_listed()) continue;
    busy_when_listed[node.node.id] = model::BusyShards(model::JobsOf(*node.listing->cluster));
  }
  model::CopyRecordsOf(cluster).by_copy.ForEach([&](const auto&, const model::CopyRecord& record) {
    if (!busy_when_listed.contains(record.node)) return;
    const ShardListing& listing = *report.Find(record.node)->listing;
    const model::CopyRecord* then =
        model::CopyRecordsOf(*listing.cluster).Find(record.shard, record.node);
    if (then == nullptr || *then != record || busy.contains(record.shard) ||
        busy_when_listed[record.node].contains(record.shard) ||
        model::IsReservedByRestore(cluster, record.shard) ||
        plan.job.tasks.size() + plan.forget.records.size() == model::kTasksPerJobMax) {
      return;
    }
    const model::ShardView shard = model::FindShard(cluster, record.shard);
    const bool is_live = shard && shard.is_live;
    if (is_live) {
      // The copy may be the best one. It stays, unless a merge of it can fill an emptied owner.
      const auto owners =
          model::DisksOfOwners(model::DisksOf(cluster), record.shard, *shard.owners);
      if (owners.are_all_displaced() &&
          (owners.emptied.empty() || record.origin != CopyOrigin::kFormerOwner))
        return;
    }
    // See StepReplay::DeleteUnfinished().
    if (record.origin == CopyOrigin::kUnfinished && std::ranges::binary_search(lost, record.shard))
      return;
    const ListedCopy* held = listing.Find(record.shard);
    const bool is_listed = held != nullptr;
    const auto add = [&](model::TaskKind kind, const char* reason) {
      plan.job.tasks.push_back({.shard = record.shard,
                                .kind = kind,
                                .source = record.node,
                                .bytes = held->bytes,
                                .reason = reason});
    };
    const bool is_owned = is_live && shard.owners->Contains(record.node);
    const bool awaits_handoff = record.origin == CopyOrigin::kFormerOwner && is_live && !is_owned &&
                                now.unix_nanos - record.recorded_at <= kLateHandoffMax.count();
    if (!is_owned && is_listed && record.origin == CopyOrigin::kUnfinished) {
      add(model::TaskKind::kErase, "a job did not finish this copy");
    } else if (!is_owned && is_listed && is_live) {
      if (are_all_up) add(model::TaskKind::kRetire, "a job has left this copy");
    } else if (!awaits_handoff) {
      plan.forget.records.push_back(record);
    }
  });
  return plan;
}

void Sweep(const JobEnvironment& environment) {
  if (model::CopyRecordsOf(*environment.store.cluster()).by_copy.empty()) return;
  const auto report = environment.census.report();
  const SweepPlan plan =
      PlanSweep(*environment.store.cluster(), *report, environment.clock.WallNow());
  const auto commit = [&](const model::Command& command) {
    if (const auto done = environment.store.Execute(command); !done) {
      log::Warn("The sweep failed; will retry", {{"error", done.error().message}});
    }
  };
  if (!plan.forget.records.empty()) commit(plan.forget);
  if (!plan.job.tasks.empty()) commit(plan.job);
}

}  // namespace almanac::supervisor
