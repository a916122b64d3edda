// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gateways/read_verdicts.h"

#include <algorithm>
#include <ranges>

#include "base/digest.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/losses/catch_up_watch.h"

namespace almanac::supervisor {
namespace {

void AddCovered(ShardId shard, bool is_behind, bool is_changing, ReadVerdict* verdict) {
  verdict->covered.push_back(shard);
  if (is_behind) verdict->behind.push_back(shard);
  if (is_changing) verdict->changing.push_back(shard);
  const std::uint64_t flags = (is_behind ? 1U : 0U) + (is_changing ? 2U : 0U);
  verdict->id += DigestBuilder().Add(shard.value()).Add(flags).Finish().value;
}

/// The owners of a shard whose copies may be read.
struct Readable {
  std::vector<NodeId> owners{};
  bool is_last_resort = false;  ///< No owner is known to have all points.
};

Readable FindReadable(const fitness::Judge& judge, const fitness::JudgedShard& shard,
                      const ReadFacts& facts, const std::map<NodeId, ReadVerdict>& previous) {
  using enum fitness::Condition;
  // If a refusal moved from one owner to the other, a query could meet both, and would fail.
  const auto was_served = [&](NodeId node) {
    const auto found = previous.find(node);
    return found != previous.end() && !std::ranges::binary_search(found->second.behind, shard.id);
  };
  // The next best owners are unchecked, or wait only for the handoff of other shards. After them
  // come the owners that lack points only if a silent sender holds any.
  enum Rank : std::uint8_t { kFit, kNextBest, kOwedBySilentSenders };
  Readable readable;
  for (const Rank rank : {kFit, kNextBest, kOwedBySilentSenders}) {
    bool is_any_owed_nothing = false;
    for (const fitness::JudgedCopy& copy : shard.copies) {
      fitness::Conditions conditions = copy.conditions;
      if (rank > kFit || was_served(copy.id())) conditions.Set(kCatchingUp, false);
      if (rank == kOwedBySilentSenders && judge.IsOwedOnlyBySilentSenders(copy.id(), shard)) {
        conditions.Set(kBehind, false);
      }
      if (!IsFit(conditions, fitness::Purpose::kRead) || facts.restarted.contains(copy.id()) ||
          (rank == kFit && facts.unchecked.contains(copy.id()))) {
        continue;
      }
      readable.owners.push_back(copy.id());
      is_any_owed_nothing = is_any_owed_nothing || !conditions.Has(kQueued);
    }
    if (is_any_owed_nothing) {
      std::erase_if(readable.owners, [&](NodeId id) { return shard.Find(id)->is_stuck; });
    }
    if (!readable.owners.empty()) break;
    readable.is_last_resort = true;
  }
  return readable;
}

void AddToVerdicts(const fitness::JudgedShard& shard, const std::vector<NodeId>& readable,
                   const ReadFacts& facts, std::map<NodeId, ReadVerdict>* verdicts) {
  const auto leavers = facts.leaving.find(shard.id);
  for (const fitness::JudgedCopy& copy : shard.copies) {
    const bool is_fit = std::ranges::contains(readable, copy.id());
    if (readable.size() <= (is_fit ? 1U : 0U)) continue;
    const bool is_changing =
        leavers != facts.leaving.end() && std::ranges::all_of(readable, [&](NodeId other) {
          return other == copy.id() || leavers->second.contains(other);
        });
    AddCovered(shard.id, !is_fit, is_changing, &(*verdicts)[copy.id()]);
  }
  const auto others = facts.unowned.find(shard.id);
  if (others == facts.unowned.end() || readable.empty()) return;
  for (const NodeId other : others->second) {
    if (shard.Find(other) != nullptr) continue;
    // A node asks for such a copy only if its metadata and this verdict differ in age.
    AddCovered(shard.id, /*is_behind=*/true, /*is_changing=*/true, &(*verdicts)[other]);
  }
}

void AddPosition(std::uint64_t position, std::vector<std::uint64_t>* sorted) {
  const auto at = std::ranges::lower_bound(*sorted, position);
  if (at == sorted->end() || *at != position) sorted->insert(at, position);
}

void AddToRoute(const CensusReport& census, const fitness::JudgedShard& shard,
                const Readable& readable, const ReadFacts& facts, wire::DatabaseRoute* route) {
  for (const fitness::JudgedCopy& copy : shard.copies) {
    const auto position = static_cast<std::uint64_t>(copy.node - census.nodes.data());
    AddPosition(position, &route->owners);
    if (!readable.owners.empty() && !std::ranges::contains(readable.owners, copy.id())) {
      AddPosition(position, &route->behind);
    }
  }
  // An owner that seems to be down may be starting too. If the servers have started with the nodes,
  // the leader has yet to learn of that.
  const bool is_unsure =
      readable.is_last_resort ||
      std::ranges::any_of(readable.owners, [&](NodeId id) { return facts.inherited.contains(id); });
  if (is_unsure && shard.copies.size() > 1) route->is_unsettled = true;
  std::erase_if(route->homes, [&](std::uint64_t position) {
    const NodeId id = census.nodes[position].node.id;
    return readable.owners.empty() ? shard.Find(id) == nullptr
                                   : !std::ranges::contains(readable.owners, id);
  });
}

}  // namespace

UnownedCopies UnownedWatch::Update(const model::Cluster& cluster,
                                   const std::map<NodeId, ReadVerdict>& previous, Instant now) {
  UnownedCopies found;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t /*position*/, const model::ShardTask& task) {
      if (task.step == model::TaskStep::kCopy) found[task.shard].insert(task.destination);
      return false;
    });
  }
  const auto earlier = std::exchange(disowned_at_, {});
  for (const auto& [node, verdict] : previous) {
    for (const ShardId id : verdict.behind) {
      const model::ShardView shard = model::FindShard(cluster, id);
      if (!shard || shard.owners->Contains(node)) continue;
      const auto known = earlier.find({id, node});
      const Instant since = known == earlier.end() ? now : known->second;
      if (now - since >= kRefusalAfterDisowning) continue;
      disowned_at_[{id, node}] = since;
      found[id].insert(node);
    }
  }
  return found;
}

LeavingOwners FindLeavingOwners(const model::Cluster& cluster) {
  LeavingOwners found;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t /*position*/, const model::ShardTask& task) {
      if (DisownsSource(task.kind)) found[task.shard].insert(task.source);
      if (task.kind == model::TaskKind::kAdd) found[task.shard].insert(task.replaced);
      // A cancelled task withdraws the owner that it has added.
      if (job->state == model::JobState::kCancelling) found[task.shard].insert(task.destination);
      return false;
    });
  }
  return found;
}

JudgedReads JudgeReads(const fitness::Judge& judge, const ReadFacts& facts,
                       const std::map<NodeId, ReadVerdict>& previous) {
  JudgedReads judged;
  const wire::DatabaseRoute without_shards{
      .homes = std::views::iota(std::uint64_t{0}, judge.census().nodes.size()) |
               std::ranges::to<std::vector>()};
  ForEachKeptShard(judge.cluster(), [&](const model::Database& database, const auto& /*policy*/,
                                        const model::Shard& each) {
    const fitness::JudgedShard shard = judge.OfShard(each);
    const Readable readable = FindReadable(judge, shard, facts, previous);
    AddToVerdicts(shard, readable.owners, facts, &judged.verdicts);
    // A shard without an owner has no points that any route could find.
    if (shard.copies.empty()) return;
    AddToRoute(judge.census(), shard, readable, facts,
               &judged.databases.try_emplace(database.name, without_shards).first->second);
  });
  std::erase_if(judged.verdicts, [](const auto& each) { return each.second.behind.empty(); });
  for (auto& [node, verdict] : judged.verdicts) std::ranges::sort(verdict.behind);
  return judged;
}

}  // namespace almanac::supervisor
