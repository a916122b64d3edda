// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards/truncation.h"

#include <algorithm>
#include <map>
#include <vector>

#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "model/apply/apply.h"
#include "model/events/event.h"
#include "model/lookups.h"
#include "model/queries/query_reach.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/judge.h"
#include "supervisor/fitness/standing.h"

namespace almanac::server {
namespace {

constexpr std::size_t kRewritingQueriesNamed = 10;

/// Whether consecutive runs compute the same interval.
bool RewritesResults(const model::QueryReach& query) {
  const std::int64_t every = query.resample_every != 0 ? query.resample_every : query.interval;
  return query.interval > 0 && std::max(query.resample_for, query.interval) > every;
}

std::map<NodeId, std::size_t> ShardsByOwner(const model::ShardGroup& group) {
  std::map<NodeId, std::size_t> counts;
  for (const model::Shard& shard : group.shards) {
    for (const model::ShardOwner& owner : shard.owners) ++counts[owner.node_id];
  }
  return counts;
}

/// Whether the group that `next` creates in `truncated` is any different from `group`.
bool ChangesAnything(const model::ShardGroup& group, const model::CreateShardGroup& next,
                     const std::shared_ptr<const model::Cluster>& truncated,
                     const model::EntryContext& entry) {
  const auto cluster = model::Apply(truncated, next, entry).next;
  const model::RetentionPolicy* policy =
      model::FindDatabase(*cluster, next.database)->retention_policies.Find(next.policy);
  const model::ShardGroup* created = model::FindGroupAt(policy->shard_groups, next.timestamp);
  return created == nullptr || created->end_time != group.effective_end() ||
         created->shards.size() != group.shards.size() ||
         ShardsByOwner(*created) != ShardsByOwner(group);
}

/// Names the queries that write a result more than once into one of `policies`.
std::string DescribeRewritingQueries(const model::Cluster& cluster,
                                     const std::set<const model::RetentionPolicy*>& policies) {
  std::vector<std::string> names;
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    database.continuous_queries.ForEach([&](const model::ContinuousQuery& query) {
      const model::QueryReach reach = influxql::ParseQueryReach(database.name, query.query);
      const auto& [name, policy] = reach.target;
      const model::Database* target = model::FindDatabase(cluster, name);
      if (target != nullptr && RewritesResults(reach) &&
          policies.contains(target->retention_policies.Find(
              policy.empty() ? target->default_retention_policy : policy))) {
        names.push_back(model::EventText(database.name + "." + query.name));
      }
    });
  });
  if (names.empty()) return "";
  return (names.size() == 1 ? "continuous query " : "continuous queries ") +
         AbridgeList(names, kRewritingQueriesNamed) +
         " can store the results just after the cut twice, because of RESAMPLE; see "
         "docs/data_nodes.md#truncate-shards-can-duplicate-later-points";
}

/// The listings do not tell the times of a group's points.
std::string WarnOfCutPoints(const model::Cluster& cluster, const supervisor::CensusReport& report,
                            const std::set<ShardGroupId>& cut) {
  const auto has_points = [&](const model::Shard& shard) {
    return supervisor::HasHadPoints(cluster, shard.id) ||
           std::ranges::any_of(report.nodes, [&](const supervisor::DataNodeReport& node) {
             const supervisor::ListedCopy* copy =
                 node.listing ? node.listing->Find(shard.id) : nullptr;
             return copy != nullptr && copy->has_points();
           });
  };
  std::uint64_t written = 0;
  supervisor::ForEachKeptGroup(
      cluster, [&](const auto&, const auto&, const model::ShardGroup& group) {
        if (cut.contains(group.id) && std::ranges::any_of(group.shards, has_points)) ++written;
      });
  if (written == 0) return "";
  return FormatCount(written, "truncated shard group") +
         " may hold points later than the cut; a batch that spans the cut adds more; those "
         "stay readable, so writing them again duplicates them; DELETE such points before you "
         "write them again";
}

}  // namespace

model::Command TruncationPlan::ToCommand() const {
  if (cuts_all) return model::TruncateShardGroups{at};
  return model::TruncateGroups{at, {groups.begin(), groups.end()}};
}

TruncationPlan PlanTruncation(const std::shared_ptr<const model::Cluster>& cluster,
                              const supervisor::CensusReport& report,
                              const TruncationOrder& order) {
  TruncationPlan plan{.at = order.at};
  if (!order.database.empty() && model::FindDatabase(*cluster, order.database) == nullptr) {
    plan.refusal = "database \"" + model::EventText(order.database) + "\" does not exist";
    return plan;
  }
  model::EntryContext entry;
  entry.silent_data_nodes = order.silent_nodes;
  const auto truncated = model::Apply(cluster, model::TruncateShardGroups{order.at}, entry).next;
  std::set<const model::RetentionPolicy*> policies;
  std::uint64_t left = 0;
  cluster->public_state().databases.ForEach([&](const model::Database& database) {
    if (!order.database.empty() && database.name != order.database) return;
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        const model::UnixNanos cut = std::max(order.at, group->start_time);
        if (!group->is_live() || group->effective_end() <= cut) return;
        if (order.is_forced ||
            ChangesAnything(*group, {database.name, policy.name, cut}, truncated, entry)) {
          plan.groups.insert(group->id);
          policies.insert(&policy);
        } else {
          ++left;
        }
      });
    });
  });
  plan.cuts_all = order.database.empty() && left == 0;

  const std::string queries = DescribeRewritingQueries(*cluster, policies);
  plan.refusal = WhyNotTruncate(
      supervisor::fitness::Judge(supervisor::fitness::Evidence{report, *cluster}), plan.groups);
  if (plan.refusal.empty() && !queries.empty() && !order.is_forced) {
    plan.refusal = queries + "; choose another database with -db, or accept that with -force";
  }
  std::vector<std::string> warnings = {WarnOfCutPoints(*cluster, report, plan.groups),
                                       order.is_forced ? queries : ""};
  if (left > 0) {
    warnings.push_back("the cut leaves out " + FormatCount(left, "shard group") +
                       ", because the next would have the same owners and duration");
  }
  std::erase(warnings, "");
  plan.warning = FormatList(warnings, "; ");
  return plan;
}

}  // namespace almanac::server
