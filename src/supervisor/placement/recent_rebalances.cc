// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/recent_rebalances.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "model/events/event_history.h"

namespace almanac::supervisor::placement {
namespace {

/// The events after which a rebalance may have a new reason to move a shard.
constexpr std::array kUnsettlingActions = {
    "data-node",   "database.drop", "metadata", "placement.rule", "placement.min-replicas",
    "policy.drop", "policy.update", "restore",  "setting",        "shard"};

bool HasChangedSince(const model::Cluster& cluster, std::int64_t since) {
  const model::EventHistory& events = model::EventsOf(cluster.private_state());
  return std::ranges::any_of(kUnsettlingActions, [&](const char* action) {
    return !events.Select({.since = since, .action = action, .limit = 1}).empty();
  });
}

bool KeepsOwners(model::JobKind kind) {
  return kind == model::JobKind::kSweep || kind == model::JobKind::kCompare ||
         kind == model::JobKind::kRepair;
}

}  // namespace

std::vector<const model::ShardJob*> RecentRebalances(const model::Cluster& cluster, WallTime now) {
  std::vector<const model::ShardJob*> recent;
  const auto& jobs = model::JobsOf(cluster).jobs;
  for (std::size_t i = jobs.size(); i > 0; --i) {
    const model::ShardJob& job = *jobs[i - 1];
    if (KeepsOwners(job.kind)) continue;
    if (job.kind != model::JobKind::kRebalance ||
        now.unix_nanos - job.advanced_at > Duration(kSettlingTime).count() ||
        HasChangedSince(cluster, job.started_at)) {
      break;
    }
    recent.push_back(&job);
  }
  return recent;
}

void PinPlacedReplicas(const std::vector<const model::ShardJob*>& jobs, Layout* layout) {
  std::set<std::pair<ShardId, NodeId>> placed;
  for (const model::ShardJob* job : jobs) {
    job->tasks.ForEach([&](const auto& task) { placed.emplace(task->shard, task->destination); });
  }
  for (Shard& shard : layout->shards) {
    for (Replica& replica : shard.owners) {
      replica.is_pinned = placed.contains({shard.id, layout->nodes[replica.node].id});
    }
  }
}

}  // namespace almanac::supervisor::placement
