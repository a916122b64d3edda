// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/leases/querier_facts.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/numbers.h"
#include "model/conditions/observations.h"
#include "model/expiry.h"
#include "model/jobs/move_tasks.h"
#include "model/lookups.h"

namespace almanac::server {
namespace {

/// A returning node lacks only the points that were written while it was down. Those are in the
/// shard groups within this distance of the present, unless clients write old points.
constexpr Duration kRecentSpan = std::chrono::minutes(30);
/// A shard that expires within this time could be deleted before a former holder has read it.
constexpr Duration kExpiryNotice = std::chrono::minutes(10);

QuerierState QuerierStateOf(supervisor::fitness::Conditions conditions, bool resamples) {
  using enum supervisor::fitness::Condition;
  if (conditions.Has(kDown)) return QuerierState::kDown;
  if (conditions.Has(kHung)) return QuerierState::kHung;
  // A node on a new disk gets all new writes, so only a query that resamples misses points there.
  if (conditions.HasAny({kStarting, kCatchingUp}) || (resamples && conditions.Has(kRefilling))) {
    return QuerierState::kReturning;
  }
  return IsFit(conditions, supervisor::fitness::Purpose::kService) ? QuerierState::kSound
                                                                   : QuerierState::kUnfit;
}

/// See QuerierNode::complete_since. A sender that is only unreadable may still queue new writes.
std::optional<WallTime> CompleteSince(const supervisor::fitness::Judge& judge, NodeId id) {
  using enum supervisor::fitness::Condition;
  const model::Observations& noted = model::ObservationsOf(judge.cluster());
  const model::Absence record = noted.AbsenceOf(id);
  if (judge.OfNode(id).HasAny({kDown, kStarting, kRefilling}) || record.is_away() ||
      record.debts.empty() || !judge.IsOwedOnlyBySilentSenders(id) ||
      std::ranges::contains(judge.census().absences, id, &model::Absence::node)) {
    return std::nullopt;
  }
  WallTime since{record.returned_at};
  for (const model::Debt& debt : record.debts) {
    const model::Absence sender = noted.AbsenceOf(debt.sender);
    if (!sender.is_away() || !judge.OfNode(debt.sender).Has(kDown)) return std::nullopt;
    since.unix_nanos = std::max(since.unix_nanos, sender.left_at);
  }
  return since;
}

/// An owner reads its own copy. Any other node reads that of any owner that responds.
bool ReadsAllPoints(const supervisor::fitness::JudgedShard& shard, NodeId reader) {
  const auto is_complete = [](const supervisor::fitness::JudgedCopy& copy) {
    return IsFit(copy.conditions, supervisor::fitness::Purpose::kReplica) &&
           !copy.conditions.HasAny({supervisor::fitness::Condition::kOtherDisk,
                                    supervisor::fitness::Condition::kJoining});
  };
  if (const supervisor::fitness::JudgedCopy* own = shard.Find(reader)) return is_complete(*own);
  return std::ranges::any_of(shard.copies, is_complete) &&
         std::ranges::all_of(shard.copies, [&](const supervisor::fitness::JudgedCopy& copy) {
           return is_complete(copy) || copy.conditions.Has(supervisor::fitness::Condition::kDown);
         });
}

bool LacksSources(const supervisor::fitness::Judge& judge,
                  const std::vector<model::QueryReach>& queries, const model::QueryRunner& runner) {
  const std::int64_t now = judge.now().unix_nanos;
  bool lacks = false;
  const auto check = [&](const model::RetentionPolicy& /*policy*/, const model::ShardGroup& group) {
    lacks = lacks || std::ranges::any_of(group.shards, [&](const model::Shard& shard) {
              return !ReadsAllPoints(judge.OfShard(shard), runner.node);
            });
  };
  model::ForEachRereadGroup(judge.cluster(), queries, runner.last_run, now, check);
  return lacks;
}

void AddRecentOwners(const supervisor::fitness::Judge& judge, QuerierFacts* facts) {
  std::set<const model::RetentionPolicy*> sources;
  for (const model::QueryReach& query : facts->queries) {
    for (const auto* policy : SourcePolicies(judge.cluster(), query)) sources.insert(policy);
  }
  const auto add_owners = [&](const model::ShardGroup& group) {
    for (const model::Shard& shard : group.shards) {
      std::set<NodeId> owners;
      for (const model::ShardOwner& owner : shard.owners) owners.insert(owner.node_id);
      facts->owners.insert(std::move(owners));
    }
  };
  const std::int64_t now = judge.now().unix_nanos;
  for (const model::RetentionPolicy* policy : sources) {
    model::ForEachGroupIn(policy->shard_groups, now - kRecentSpan.count(),
                          now + kRecentSpan.count(), add_owners);
  }
}

/// Whether a query reads the shard soon, if the last run was at `last_run`.
bool IsAboutToBeRead(const supervisor::fitness::Judge& judge,
                     const std::vector<model::QueryReach>& queries, const model::ShardView& shard,
                     std::int64_t last_run) {
  if (shard.group->start_time > judge.now().unix_nanos + kRecentSpan.count()) return false;
  return std::ranges::any_of(queries, [&](const model::QueryReach& query) {
    return shard.group->end_time > ClampedSum(query.FirstResultAfter(last_run), -query.look_back) &&
           std::ranges::contains(SourcePolicies(judge.cluster(), query), shard.policy);
  });
}

// During kAdmit, even a copy without a mark lacks the last seconds. A client can repeat its query,
// but a continuous query stores its result.
void AddReadersOfJoiningCopies(const supervisor::fitness::Judge& judge, const model::Lease* lease,
                               QuerierFacts* facts) {
  const std::int64_t now = judge.now().unix_nanos;
  const model::QueryRunner* holder = lease == nullptr ? nullptr : lease->FindRunner(lease->owner);
  const std::int64_t last_run =
      holder == nullptr ? now - kRecentSpan.count() : std::min(holder->last_run, now);
  for (const auto& job : model::JobsOf(judge.cluster()).jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (task.step != model::TaskStep::kAdmit && !(task.is_behind && model::HasJoined(task))) {
        return false;
      }
      const model::ShardView shard = model::FindShard(judge.cluster(), task.shard);
      if (!shard || !shard.is_live || !IsAboutToBeRead(judge, facts->queries, shard, last_run)) {
        return false;
      }
      for (auto& [id, node] : facts->nodes) {
        if (id == task.destination || !shard.owners->Contains(id)) node.reads_joining_copy = true;
      }
      return false;
    });
  }
}

}  // namespace

QuerierNode QuerierFacts::Of(NodeId node) const {
  const auto found = nodes.find(node);
  return found == nodes.end() ? QuerierNode{QuerierState::kUnfit} : found->second;
}

bool QuerierFacts::MayRead(NodeId runner, NodeId source) const {
  return std::ranges::any_of(owners, [&](const std::set<NodeId>& each) {
    return each.contains(source) && !each.contains(runner);
  });
}

std::size_t QuerierFacts::CountSetsWithout(NodeId node) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      owners, [&](const std::set<NodeId>& each) { return !each.contains(node); }));
}

bool QuerierFacts::Resamples() const {
  return std::ranges::any_of(queries, &model::QueryReach::computes_at_first_run);
}

WallTime QuerierFacts::FirstResultAfter(WallTime last_run) const {
  WallTime first = last_run;
  for (const model::QueryReach& query : queries) {
    first.unix_nanos = std::min(first.unix_nanos, query.FirstResultAfter(last_run.unix_nanos));
  }
  return first;
}

WallTime QuerierFacts::OldestPointRead(std::optional<WallTime> last_run, WallTime now) const {
  std::int64_t oldest = now.unix_nanos;
  for (const model::QueryReach& query : queries) {
    if (!last_run && !query.computes_at_first_run()) continue;
    const std::int64_t span = std::max({query.resample_for, query.resample_every, query.interval});
    const std::int64_t first =
        last_run ? query.FirstResultAfter(last_run->unix_nanos) : ClampedSum(now.unix_nanos, -span);
    oldest = std::min(oldest, ClampedSum(first, -query.look_back));
  }
  return {oldest};
}

bool HasExpiringSources(const model::Cluster& cluster,
                        const std::vector<model::QueryReach>& queries,
                        const model::QueryRunner& runner, WallTime now) {
  bool expires = false;
  const auto check = [&](const model::RetentionPolicy& policy, const model::ShardGroup& group) {
    expires = expires || model::ExpiryOf(policy, group) < now.unix_nanos + kExpiryNotice.count();
  };
  model::ForEachRereadGroup(cluster, queries, runner.last_run, now.unix_nanos, check);
  return expires;
}

QuerierFacts GatherQuerierFacts(const supervisor::fitness::Judge& judge) {
  const model::Cluster& cluster = judge.cluster();
  QuerierFacts facts{.queries = model::ReachesOfQueries(cluster.public_state())};
  const bool resamples = facts.Resamples();
  const model::Lease* lease =
      model::FindLease(*cluster.private_state().leases, model::kContinuousQuerier);
  for (const supervisor::DataNodeReport& node : judge.census().nodes) {
    const NodeId id = node.node.id;
    const supervisor::fitness::Conditions conditions = judge.OfNode(id);
    const model::QueryRunner* former =
        lease == nullptr || lease->owner == id ? nullptr : lease->FindRunner(id);
    const bool may_run = former != nullptr && (!former->is_unsafe || former->expired_until != 0);
    facts.nodes[id] = {
        QuerierStateOf(conditions, resamples),
        conditions.Has(supervisor::fitness::Condition::kMaintenance),
        node.presence,
        conditions.Has(supervisor::fitness::Condition::kDraining),
        may_run && LacksSources(judge, facts.queries, *former),
        Duration(judge.census().TimeOn(id, judge.now()).unix_nanos - judge.now().unix_nanos),
        may_run && HasExpiringSources(cluster, facts.queries, *former, judge.now()),
        node.clock_error > Duration(),
        conditions.Has(supervisor::fitness::Condition::kDamaged)};
    facts.nodes[id].complete_since = CompleteSince(judge, id);
  }
  if (lease != nullptr && model::WasRemoved(cluster.public_state(), lease->owner)) {
    facts.nodes[lease->owner] = {.state = QuerierState::kDown,
                                 .presence = {.start = {.refused_at = Instant::max()}}};
  }
  AddRecentOwners(judge, &facts);
  AddReadersOfJoiningCopies(judge, lease, &facts);
  return facts;
}

}  // namespace almanac::server
