// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/removal_window.h"

#include <algorithm>

#include "base/check.h"
#include "base/go/go_time.h"
#include "base/numbers.h"
#include "model/conditions/doubts.h"
#include "model/jobs/move_tasks.h"
#include "model/jobs/shard_jobs.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {
namespace {

/// Calls visit(policy, group, shard) for each shard of `database` that `node` owns in a live group
/// that overlaps [min, max].
template <typename Visit>
void ForEachOwnedShard(const model::Database& database, NodeId node, model::UnixNanos min,
                       model::UnixNanos max, const Visit& visit) {
  database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
    model::ForEachGroupIn(policy.shard_groups, min, max, [&](const model::ShardGroup& group) {
      for (const model::Shard& shard : group.shards) {
        if (shard.owners.Contains(node)) visit(policy, group, shard);
      }
    });
  });
}

/// A copy that the metadata does not list may belong to any database.
bool IsAtRisk(const model::Database& database, const model::ShardView& removed) {
  return database.name != kMonitorDatabaseName &&
         (!removed || database.name == removed.database->name);
}

struct StartingShard {
  ShardId id;
  WallTime risk_ends;  ///< Rounded up to a whole second.
};

/// Of the node's shards that are at risk and start within `margin` of `now`, the last to start.
std::optional<StartingShard> FindStartingShard(const model::Cluster& cluster,
                                               const model::ShardView& removed, NodeId node,
                                               WallTime now, Duration margin) {
  constexpr model::UnixNanos kSecond = 1'000'000'000;
  const model::UnixNanos first = ClampedSum(now.unix_nanos, -margin.count());
  const model::UnixNanos last = ClampedSum(now.unix_nanos, margin.count());
  std::optional<StartingShard> found;
  model::UnixNanos latest = first;
  const auto see = [&](const auto&, const model::ShardGroup& group, const model::Shard& next) {
    if (group.start_time < latest) return;
    latest = group.start_time;
    const model::UnixNanos end = ClampedSum(ClampedSum(latest, margin.count()), kSecond);
    found = StartingShard{next.id, WallTime{end / kSecond * kSecond}};
  };
  const auto search = [&](const model::Database& database) {
    if (IsAtRisk(database, removed)) ForEachOwnedShard(database, node, first, last, see);
  };
  if (removed) {
    search(*removed.database);
  } else {
    cluster.public_state().databases.ForEach(search);
  }
  return found;
}

}  // namespace

copies::ShardIdentity IdentityOf(ShardId id, const model::ShardView& shard) {
  return {id, shard.database->name, shard.policy->name, shard.group->start_time,
          shard.group->end_time};
}

copies::ShardIdentity IdentityWithOwners(const model::Cluster& cluster, ShardId id) {
  const model::ShardView shard = model::FindShard(cluster, id);
  CHECK(static_cast<bool>(shard));
  copies::ShardIdentity identity = IdentityOf(id, shard);
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    if (shard.owners->Contains(node.id) &&
        model::StateOfCopy(model::ObservationsOf(cluster).copies, id, node.id).reset_in ==
            LogIndex()) {
      identity.first_owners.push_back(node.tcp_address);
    }
  }
  return identity;
}

std::string WhyNotRemoveNow(const model::Cluster& cluster, ShardId shard, NodeId node, WallTime now,
                            Duration margin) {
  const model::ShardView removed = model::FindShard(cluster, shard);
  std::string why;
  if (const auto starting = FindStartingShard(cluster, removed, node, now, margin)) {
    why = "shard " + std::to_string(starting->id.value()) +
          " starts around now; that risk ends at " + FormatGoTime(starting->risk_ends);
  }
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (task.destination != node || !model::HasJoined(task) ||
          task.wait == model::TaskWait::kCaughtUp) {
        return false;
      }
      const model::ShardView arriving = model::FindShard(cluster, task.shard);
      if (!arriving || !IsAtRisk(*arriving.database, removed)) return false;
      why = "shard " + std::to_string(task.shard.value()) + " is moving there";
      return true;
    });
  }
  return why;
}

std::optional<WallTime> NextRemovalTime(const model::Cluster& cluster, ShardId shard, NodeId node,
                                        WallTime now, Duration margin) {
  const auto starting =
      FindStartingShard(cluster, model::FindShard(cluster, shard), node, now, margin);
  return starting ? std::optional(starting->risk_ends) : std::nullopt;
}

std::vector<copies::ShardIdentity> UpcomingShards(const model::Cluster& cluster, NodeId node,
                                                  WallTime now) {
  std::vector<copies::ShardIdentity> upcoming;
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    ForEachOwnedShard(database, node, now.unix_nanos, model::kMaxTime,
                      [&](const model::RetentionPolicy& policy, const model::ShardGroup& group,
                          const model::Shard& shard) {
                        if (group.effective_end() <= now.unix_nanos) return;
                        upcoming.push_back({shard.id, database.name, policy.name, group.start_time,
                                            group.end_time});
                      });
  });
  return upcoming;
}

}  // namespace almanac::supervisor
