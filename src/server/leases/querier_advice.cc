// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/leases/querier_advice.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "base/text/lists.h"
#include "model/lookups.h"
#include "model/queries/query_reach.h"

namespace almanac::server {
namespace {

constexpr std::size_t kRestartAdviceItemsMax = 5;

/// By node: the databases with a shard of which that node is the only running owner.
std::map<NodeId, std::set<std::string>> FindSolelyServed(const supervisor::fitness::Judge& judge) {
  std::map<NodeId, std::set<std::string>> databases;
  supervisor::ForEachKeptShard(
      judge.cluster(), [&](const auto& database, const auto&, const auto& shard) {
        std::set<NodeId> running;
        for (const model::ShardOwner& owner : shard.owners) {
          const supervisor::fitness::Conditions is = judge.OfNode(owner.node_id);
          if (!is.HasAny(
                  {supervisor::fitness::Condition::kDown, supervisor::fitness::Condition::kHung})) {
            running.insert(owner.node_id);
          }
        }
        if (running.size() == 1) databases[*running.begin()].insert(database.name);
      });
  return databases;
}

std::string FormatWholeSeconds(model::UnixNanos time) {
  return FormatGoTime(WallTime{time - time % 1'000'000'000});
}

std::string DescribeRecomputeDeadline(const supervisor::fitness::Judge& judge, WallTime gap_start) {
  model::UnixNanos deadline = model::kMaxTime;
  for (const model::QueryReach& query : model::ReachesOfQueries(judge.cluster().public_state())) {
    const model::UnixNanos oldest =
        ClampedSum(query.FirstResultAfter(gap_start.unix_nanos), -query.look_back);
    for (const model::RetentionPolicy* policy : SourcePolicies(judge.cluster(), query)) {
      if (policy->duration <= 0) continue;
      const model::ShardGroup* group = model::FindGroupAt(policy->shard_groups, oldest);
      const model::UnixNanos end = group == nullptr ? oldest : group->end_time;
      deadline = std::min(deadline, ClampedSum(end, policy->duration));
    }
  }
  const std::string gap = "a gap that starts at " + FormatWholeSeconds(gap_start.unix_nanos);
  if (deadline == model::kMaxTime) return gap + " can be recomputed at any time";
  if (deadline > judge.now().unix_nanos) {
    return gap + " can be recomputed until " + FormatWholeSeconds(deadline);
  }
  return gap + " can be recomputed only in part, because its source points began to expire at " +
         FormatWholeSeconds(deadline);
}

}  // namespace

std::string FormatGapStart(WallTime start) {
  return start == WallTime() ? "their creation" : FormatWholeSeconds(start.unix_nanos);
}

std::string DescribeGap(WallTime start) {
  return "a gap in their results from " + FormatGapStart(start) +
         " until the next run on any node (see docs/continuous_queries.md#gaps)";
}

RestartAdvice AdviseRestart(const supervisor::fitness::Judge& judge,
                            const std::vector<NodeId>& unsafe, WallTime gap_start) {
  const auto address_of = [&](NodeId id) {
    const model::Node* node = model::FindDataNode(judge.cluster().public_state(), id);
    return node == nullptr ? std::to_string(id.value()) : node->tcp_address;
  };
  std::map<NodeId, std::set<std::string>> served = FindSolelyServed(judge);
  const NodeId chosen = std::ranges::min(unsafe, {}, [&](NodeId id) { return served[id].size(); });
  std::vector<std::string> addresses(unsafe.size());
  std::ranges::transform(unsafe, addresses.begin(), address_of);
  RestartAdvice advice{NameList("data node", addresses, kRestartAdviceItemsMax) +
                           " must not run the continuous queries, because that would overwrite old "
                           "results whose source points are gone, expiring or incomplete",
                       address_of(chosen), "restart " + address_of(chosen),
                       !served[chosen].empty()};
  advice.remedy += advice.needs_outage
                       ? ", which causes an outage of " +
                             NameList("database", served[chosen], kRestartAdviceItemsMax) +
                             " until it is back"
                       : ", which causes no outage while the other data nodes run";
  const supervisor::DataNodeReport* seen = judge.census().Find(chosen);
  if (seen != nullptr && seen->presence.start.shown == 0) {
    advice.remedy += "; keep it stopped for 5 s, because the leader cannot read its start time";
  }
  advice.remedy += "; " + DescribeRecomputeDeadline(judge, gap_start);
  return advice;
}

}  // namespace almanac::server
