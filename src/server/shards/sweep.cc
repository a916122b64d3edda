// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/sweep.h"

#include <chrono>
#include <set>

#include "base/log.h"
#include "model/copy_records.h"
#include "model/lookups.h"
#include "model/restores.h"
#include "model/shard_jobs.h"

namespace almanac::server {
namespace {

/// Longer than a data node keeps hinted handoff by default (`max-age`, 7 days).
constexpr Duration kLateHandoffMax = std::chrono::hours(8 * 24);

}  // namespace

SweepPlan PlanSweep(const model::Cluster& cluster, const ShardListings& listings, WallTime now) {
  using model::CopyOrigin;
  SweepPlan plan{{.kind = model::JobKind::kSweep, .description = "clean up after earlier jobs"},
                 {}};
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  // A node that is down may hold a queue for a former owner's copy.
  const bool are_all_up = listings.size() == cluster.public_state().data_nodes->nodes.size();
  model::CopyRecordsOf(cluster).by_copy.ForEach([&](const auto&, const model::CopyRecord& record) {
    const auto listing = listings.find(record.node);
    if (listing == listings.end() || busy.contains(record.shard) ||
        model::IsReservedByRestore(cluster, record.shard) ||
        plan.job.tasks.size() + plan.forget.records.size() == model::kTasksPerJobMax) {
      return;
    }
    const model::ShardView shard = model::FindShard(cluster, record.shard);
    const bool is_live = shard && shard.is_live;
    const auto held = listing->second.find(record.shard);
    const bool is_listed = held != listing->second.end();
    const auto add = [&](model::TaskKind kind, const char* reason) {
      plan.job.tasks.push_back({.shard = record.shard,
                                .kind = kind,
                                .source = record.node,
                                .bytes = held->second.size_bytes,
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

void Sweep(const JobEnvironment& environment, const std::stop_token& stop) {
  const auto cluster = environment.store.cluster();
  if (model::CopyRecordsOf(*cluster).by_copy.empty()) return;
  ShardListings listings;
  for (const model::Node& node : cluster->public_state().data_nodes->nodes) {
    auto listing = environment.copies.List(node.tcp_address, stop);
    if (listing) listings.emplace(node.id, std::move(*listing));
  }
  SweepPlan plan = PlanSweep(*cluster, listings, environment.clock.WallNow());
  // A job that began during the listing changes the records that it relies on.
  const auto current = environment.store.cluster();
  const auto busy = model::BusyShards(model::JobsOf(*current));
  std::erase_if(plan.job.tasks, [&](const model::ShardTask& task) {
    const model::CopyRecord* now = model::CopyRecordsOf(*current).Find(task.shard, task.source);
    return busy.contains(task.shard) || now == nullptr ||
           *now != *model::CopyRecordsOf(*cluster).Find(task.shard, task.source);
  });
  const auto commit = [&](const model::Command& command) {
    if (const auto done = environment.store.Execute(command); !done) {
      log::Warn("The sweep failed; will retry", {{"error", done.error().message}});
    }
  };
  if (!plan.forget.records.empty()) commit(plan.forget);
  if (!plan.job.tasks.empty()) commit(plan.job);
}

}  // namespace almanac::server
