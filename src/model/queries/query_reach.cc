// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/queries/query_reach.h"

#include <algorithm>
#include <tuple>

#include "base/numbers.h"
#include "model/lookups.h"

namespace almanac::model {

std::vector<QueryReach> ReachesOfQueries(const PublicState& state) {
  std::vector<QueryReach> queries;
  state.databases.ForEach([&](const Database& database) {
    database.continuous_queries.ForEach([&](const ContinuousQuery& query) {
      QueryReach reach = influxql::ParseQueryReach(database.name, query.query);
      if (reach.interval > 0) queries.push_back(std::move(reach));
    });
  });
  return queries;
}

std::vector<const RetentionPolicy*> SourcePolicies(const Cluster& cluster,
                                                   const QueryReach& query) {
  std::vector<const RetentionPolicy*> policies;
  for (const auto& [database_name, policy_name] : query.sources) {
    const Database* database = FindDatabase(cluster, database_name);
    const RetentionPolicy* policy =
        database == nullptr ? nullptr : FindRetentionPolicyOrDefault(*database, policy_name);
    if (policy != nullptr) policies.push_back(policy);
  }
  return policies;
}

void ForEachRereadGroup(
    const Cluster& cluster, const std::vector<QueryReach>& queries, UnixNanos last_run,
    UnixNanos now, const std::function<void(const RetentionPolicy&, const ShardGroup&)>& visit) {
  // Many queries share their source and their interval.
  std::set<std::tuple<const RetentionPolicy*, UnixNanos, UnixNanos>> visited;
  for (const QueryReach& query : queries) {
    const UnixNanos first = query.FirstResultAfter(last_run);
    const UnixNanos end = query.is_shifted ? now : query.FirstResultAfter(now);
    if (end <= first) continue;
    const UnixNanos begin = ClampedSum(first, -query.look_back);
    for (const RetentionPolicy* policy : SourcePolicies(cluster, query)) {
      if (!visited.emplace(policy, begin, end).second) continue;
      ForEachGroupIn(policy->shard_groups, begin, end - 1,
                     [&](const ShardGroup& group) { visit(*policy, group); });
    }
  }
}

}  // namespace almanac::model
