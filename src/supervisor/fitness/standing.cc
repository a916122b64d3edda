// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/standing.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/go/go_time.h"
#include "base/text/lists.h"
#include "model/conditions/gaps.h"
#include "model/conditions/maintenance.h"
#include "model/conditions/observations.h"
#include "model/events/event_history.h"
#include "model/placement/homes.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::supervisor::fitness {
namespace {

using enum Condition;

/// The most shards or causes that one explanation names.
constexpr std::size_t kExplainedItemsMax = 5;

/// Returns the list in `standing` to which a copy with these conditions belongs.
std::vector<NodeId>& OwnerListFor(Conditions conditions, ShardStanding& standing) {
  const Purpose purpose = standing.is_replicated ? Purpose::kReplica : Purpose::kSoleReplica;
  if (IsFit(conditions, purpose)) return standing.replicas;
  if (conditions.Has(kDown)) return standing.down;
  if (conditions.HasAny({kUnreadable, kDisplaced, kMissing})) return standing.missing;
  if (conditions.HasAny({kIncomplete, kPointsLost})) return standing.incomplete;
  return IsBarredOnlyBy(conditions, purpose, kUnindexed) ? standing.unindexed : standing.behind;
}

/// Whether an owner that is neither down nor displaced lists the shard's points. An empty copy
/// suffices in place of an old disk, whose points may have been deleted.
bool IsServedWithout(const Judge& judge, const JudgedShard& shard, const JudgedCopy& displaced) {
  return std::ranges::any_of(shard.copies, [&](const JudgedCopy& copy) {
    const std::optional<std::uint64_t> bytes = judge.census().BytesOf(copy.id(), shard.id);
    return bytes && !copy.conditions.HasAny({kDown, kDisplaced}) &&
           (bytes > datanode::kBytesWithoutAPointMax || HasHadPoints(judge.cluster(), shard.id) ||
            displaced.conditions.Has(kOldDisk));
  });
}

/// A clean verdict holds only while the listings stay the same; any other verdict holds until the
/// next comparison.
void ApplyVerdict(const Judge& judge, const model::Shard& shard, bool is_written,
                  ShardStanding* out) {
  const model::ShardVerdict* verdict =
      model::ObservationsOf(judge.cluster()).verdicts.Find(shard.id);
  const std::optional<std::uint64_t> listings = judge.census().HashOfListings(shard);
  out->is_verified = out->missing.empty() &&
                     (verdict == nullptr ? listings && !is_written
                                         : verdict->is_clean() && listings == verdict->listings);
  if (verdict == nullptr) return;
  out->conflicts = verdict->conflicts;
  out->problem = verdict->problem;
}

std::optional<NodeId> LargestHolder(const CensusReport& report, ShardId shard) {
  std::optional<NodeId> holder;
  std::uint64_t largest = 0;
  for (const DataNodeReport& node : report.nodes) {
    if (node.state == DataNodeState::kDown) continue;
    const auto bytes = report.BytesOf(node.node.id, shard);
    if (!bytes || (holder && *bytes <= largest)) continue;
    holder = node.node.id;
    largest = *bytes;
  }
  return holder;
}

bool IsExplainedByMaintenance(const CensusReport& report, const ShardStanding& standing) {
  return standing.health == ShardHealth::kUnderReplicated && standing.missing.empty() &&
         standing.replicas.size() + standing.down.size() + standing.incomplete.size() +
                 standing.behind.size() + standing.unindexed.size() >=
             standing.wanted &&
         std::ranges::all_of(standing.down,
                             [&](NodeId node) { return report.Find(node)->is_in_maintenance; });
}

bool LacksOnlyOwnersInMaintenance(const CensusReport& report, const ShardStanding& standing) {
  std::size_t expected = standing.replicas.size();
  for (const auto* owners : {&standing.down, &standing.behind}) {
    for (const NodeId node : *owners) {
      if (report.Find(node)->is_in_maintenance) ++expected;
    }
  }
  return standing.health == ShardHealth::kUnderReplicated && expected >= standing.wanted;
}

void CountStanding(const CensusReport& report, const ShardStanding& standing, ShardTally* tally) {
  ++tally->total;
  tally->outdated_listings.insert(standing.unconfirmed.begin(), standing.unconfirmed.end());
  if (standing.is_replicated) ++tally->replicated;
  if (standing.is_verified) ++tally->verified;
  if (!standing.incomplete.empty()) ++tally->incomplete;
  if (!standing.unindexed.empty()) ++tally->unindexed;
  if (IsExplainedByMaintenance(report, standing)) ++tally->explained;
  if (LacksOnlyOwnersInMaintenance(report, standing)) ++tally->in_maintenance;
  for (const NodeId node : standing.displaced) ++tally->displaced[node];
  if (standing.conflicts > 0) ++tally->conflicting;
  if (!standing.problem.empty()) ++tally->incomparable;
  if (standing.health == ShardHealth::kUnderReplicated) ++tally->under_replicated;
  if (standing.health == ShardHealth::kUnavailable) ++tally->unavailable;
  // If the replicas cannot be compared, one of them is probably damaged.
  const std::size_t assumed_damaged = standing.problem.empty() || standing.replicas.empty() ? 0 : 1;
  const auto responsive = static_cast<std::size_t>(std::ranges::count_if(
      standing.replicas, [&](NodeId node) { return !report.Find(node)->is_hung; }));
  if (responsive == 0) {
    for (const NodeId node : standing.replicas) ++tally->stranded[node];
  }
  const std::size_t replicas = responsive - std::min(responsive, assumed_damaged);
  tally->fewest_replicas = std::min(tally->fewest_replicas.value_or(replicas), replicas);
  for (const auto* owners : {&standing.replicas, &standing.down, &standing.missing,
                             &standing.incomplete, &standing.behind, &standing.unindexed}) {
    for (const NodeId owner : *owners) ++tally->owned[owner];
  }
}

/// Whether TallyShards() would return the same tally for both reports.
/// A new tally also makes the verifier update the notes, so it follows each change of the review.
bool HasSameInputs(const CensusReport& a, const CensusReport& b) {
  const auto is_same = [](const DataNodeReport& x, const DataNodeReport& y) {
    return x.node.id == y.node.id && x.listing == y.listing && x.state == y.state &&
           x.is_hung == y.is_hung && x.problem.empty() == y.problem.empty() &&
           x.unowned == y.unowned && x.is_starting == y.is_starting &&
           x.awaits_queues == y.awaits_queues && x.behind == y.behind && x.backlog == y.backlog &&
           x.is_in_maintenance == y.is_in_maintenance && x.is_detached == y.is_detached;
  };
  const bool has_same_review = a.review && b.review ? a.review->changes == b.review->changes &&
                                                          a.review->files == b.review->files
                                                    : a.review == b.review;
  return has_same_review && a.absences == b.absences &&
         a.cluster->public_digest() == b.cluster->public_digest() &&
         a.cluster->private_state().observations == b.cluster->private_state().observations &&
         a.cluster->private_state().rules == b.cluster->private_state().rules &&
         a.cluster->private_state().disks == b.cluster->private_state().disks &&
         model::GapsOf(*a.cluster).Filling() == model::GapsOf(*b.cluster).Filling() &&
         std::ranges::equal(a.nodes, b.nodes, is_same);
}

}  // namespace

ShardStanding Classify(const Judge& judge, const model::Shard& shard, std::uint32_t replica_n) {
  const JudgedShard judged = judge.OfShard(shard);
  ShardStanding out;
  out.wanted = std::min<std::size_t>(std::max(replica_n, 1U), judge.census().nodes.size());
  out.is_replicated = judged.copies.size() > 1;
  for (const JudgedCopy& copy : judged.copies) {
    OwnerListFor(copy.conditions, out).push_back(copy.id());
    if (copy.is_damaged) out.damaged.push_back(copy.id());
    // A copy is also unreadable for a moment while the node reopens it.
    if (copy.conditions.Has(kUnconfirmed) ||
        (copy.conditions.Has(kUnreadable) && !copy.is_damaged)) {
      out.unconfirmed.push_back(copy.id());
    }
    if (copy.conditions.Has(kDisplaced) && !copy.conditions.Has(kDown) &&
        IsServedWithout(judge, judged, copy)) {
      out.displaced.push_back(copy.id());
    }
  }
  if (out.is_replicated) ApplyVerdict(judge, shard, judged.is_written, &out);
  // Partial copies still make a shard available, unless an owner that is down may have the rest. A
  // copy that only silent senders may owe anything is not known to be partial.
  const bool may_be_whole = std::ranges::any_of(judged.copies, [&](const JudgedCopy& copy) {
    return IsBarredOnlyBy(copy.conditions, Purpose::kReplica, kBehind) &&
           judge.IsOwedOnlyBySilentSenders(copy.id(), judged);
  });
  const bool has_partial = !out.incomplete.empty() || !out.behind.empty() || !out.unindexed.empty();
  if (out.replicas.empty() && !may_be_whole && (!has_partial || !out.down.empty())) {
    out.health = judged.copies.empty() ? ShardHealth::kOwnerless : ShardHealth::kUnavailable;
  } else if (out.replicas.size() < out.wanted || has_partial || !out.displaced.empty()) {
    out.health = ShardHealth::kUnderReplicated;
  }
  return out;
}

ShardTally TallyShards(const CensusReport& report) {
  const Judge judge(report);
  ShardTally tally;
  std::map<ShardHealth, std::vector<ShardFault>, std::greater<>> by_kind;
  const auto count = [&](const model::Database& database, const model::RetentionPolicy& policy,
                         const model::Shard& shard) {
    ShardStanding standing =
        Classify(judge, shard, model::ReplicasOf(*report.cluster, database, policy));
    CountStanding(report, standing, &tally);
    for (const NodeId node : standing.damaged) {
      for (const NodeId replica : standing.replicas) tally.damaged[node].insert(replica);
    }
    if (standing.health == ShardHealth::kHealthy && standing.conflicts == 0 &&
        standing.problem.empty()) {
      return;
    }
    if (standing.health == ShardHealth::kOwnerless) {
      ++tally.ownerless;
      if (const auto holder = LargestHolder(report, shard.id)) {
        tally.ownerless_files[shard.id] = *holder;
      }
    }
    std::vector<ShardFault>& faults = by_kind[standing.health];
    if (faults.size() < ShardTally::kFaultsMax) {
      faults.push_back({shard.id, database.name, policy.name, std::move(standing)});
    }
  };
  ForEachKeptShard(*report.cluster, count);
  tally.databases = SizesOfDatabases(report);
  report.cluster->public_state().databases.ForEach([&](const model::Database& database) {
    if (database.name == kMonitorDatabaseName) return;
    if (model::IsSplit(database)) {
      tally.split.push_back(database.name);
    } else if (model::HasDividedGroups(database)) {
      tally.divided.push_back(database.name);
    }
  });
  for (auto& [health, faults] : by_kind) {
    std::ranges::sort(faults, {}, &ShardFault::shard);
    faults.resize(std::min(faults.size(), ShardTally::kFaultsMax - tally.faults.size()));
    std::ranges::move(faults, std::back_inserter(tally.faults));
  }
  return tally;
}

std::shared_ptr<const ShardTally> UpdateTally(const CensusReport& last, const CensusReport& next) {
  return HasSameInputs(last, next) ? last.shards
                                   : std::make_shared<const ShardTally>(TallyShards(next));
}

bool DependentShards::Check(const JudgedShard& shard, Purpose purpose) {
  std::vector<std::pair<const JudgedCopy*, Condition>> unfit;
  std::size_t incomparable = 0;
  for (const JudgedCopy& copy : shard.copies) {
    const std::optional<Condition> bar = FindBarringCondition(copy.conditions, purpose);
    // If the replicas cannot be compared, one of them is probably damaged, so two such copies are
    // enough: at least one of them should be intact.
    if (!bar || (IsBarredOnlyBy(copy.conditions, purpose, kIncomparable) && ++incomparable == 2)) {
      return true;
    }
    unfit.emplace_back(&copy, *bar);
  }
  if (unfit.empty()) return false;
  std::vector<std::string> causes;
  causes.reserve(unfit.size());
  for (const auto& [copy, bar] : unfit) {
    causes.push_back(bar == kMaintenance
                         ? DescribeMaintenance(judge_.cluster(), copy->id(), copy->address())
                         : Describe(bar, copy->address()));
  }
  Group& group = by_cause_[FormatList(causes)];
  std::string remedy = Remedy(unfit.front().second, unfit.front().first->address(), shard.id);
  if (group.shards.empty()) {
    group.remedy = std::move(remedy);
  } else if (remedy != group.remedy) {
    group.is_remedy_per_shard = true;
  }
  group.shards.push_back(shard.id);
  return false;
}

std::vector<std::string> DependentShards::Explain(const std::string& before,
                                                  const std::string& after) const {
  std::vector<std::string> texts;
  for (const auto& [cause, group] : by_cause_) {
    if (texts.size() == kExplainedItemsMax) break;
    const std::set<ShardId> shards(group.shards.begin(), group.shards.end());
    texts.push_back(before + NameList("shard", shards, kExplainedItemsMax) + after + ": " + cause +
                    "; " + group.remedy +
                    (group.is_remedy_per_shard ? ", and the same for each other shard" : ""));
  }
  return texts;
}

std::string WhyNotTruncate(const Judge& judge, const std::set<ShardGroupId>& groups) {
  std::string why;
  for (const model::Node& node : judge.cluster().public_state().data_nodes->nodes) {
    const Conditions is = judge.OfNode(node.id);
    if (!is.Has(kHung) || is.Has(kDraining)) continue;
    const auto owns = [&](const model::Shard& shard) { return shard.owners.Contains(node.id); };
    ForEachKeptGroup(judge.cluster(), [&](const model::Database& database, const auto&,
                                          const model::ShardGroup& group) {
      if (!why.empty() || !groups.contains(group.id) ||
          model::RulesOf(judge.cluster()).IsTogether(database.name) ||
          std::ranges::any_of(group.shards, owns)) {
        return;
      }
      why = Describe(kHung, node.tcp_address) + ", and would get new shards of database " +
            database.name + ", whose queries would then hang; restart the node first";
    });
  }
  return why;
}

std::string DescribeMaintenance(const model::Cluster& cluster, NodeId node,
                                const std::string& address) {
  constexpr std::int64_t kSecond = 1'000'000'000;
  std::string text = Describe(kMaintenance, address);
  for (const model::MaintenanceMark& mark : model::MaintenanceOf(cluster).marks) {
    if (mark.node != node) continue;
    text += " until " + FormatGoTime(WallTime{mark.until - mark.until % kSecond});
  }
  const std::string object = model::EventText(address);
  const model::Event* newest = nullptr;
  for (const model::Event* event :
       model::EventsOf(cluster.private_state()).Select({.action = "maintenance.start"})) {
    if (event->object == object) newest = event;
  }
  if (newest == nullptr) return text;
  const std::string& from = newest->origin.address;
  return text + ", marked by " + model::PrincipalText(newest->origin) +
         (from.empty() ? "" : " from " + from);
}

}  // namespace almanac::supervisor::fitness
