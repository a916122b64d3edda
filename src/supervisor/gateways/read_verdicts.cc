// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gateways/read_verdicts.h"

#include <algorithm>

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

std::map<NodeId, ReadVerdict> JudgeReads(const fitness::Judge& judge,
                                         const std::set<NodeId>& restarted,
                                         const std::set<NodeId>& unchecked,
                                         const UnownedCopies& unowned,
                                         const std::map<NodeId, ReadVerdict>& previous) {
  // If a refusal moved from one owner to the other, a query could meet both, and would fail.
  const auto was_served = [&](NodeId node, ShardId shard) {
    const auto found = previous.find(node);
    return found != previous.end() && !std::ranges::binary_search(found->second.behind, shard);
  };
  std::map<NodeId, ReadVerdict> verdicts;
  const LeavingOwners leaving = FindLeavingOwners(judge.cluster());
  ForEachKeptShard(judge.cluster(), [&](const auto&, const auto&, const model::Shard& shard) {
    const auto others = unowned.find(shard.id);
    if (shard.owners.size() < 2 && others == unowned.end()) return;
    const fitness::JudgedShard judged = judge.OfShard(shard);
    bool accepts_next_best = false;
    bool accepts_silent_senders = false;
    const auto is_fit = [&](const fitness::JudgedCopy& copy) {
      fitness::Conditions conditions = copy.conditions;
      if (accepts_next_best || was_served(copy.id(), shard.id)) {
        conditions.Set(fitness::Condition::kCatchingUp, false);
      }
      if (accepts_silent_senders && judge.IsOwedOnlyBySilentSenders(copy.id(), judged)) {
        conditions.Set(fitness::Condition::kBehind, false);
      }
      return IsFit(conditions, fitness::Purpose::kRead) && !restarted.contains(copy.id()) &&
             (accepts_next_best || !unchecked.contains(copy.id()));
    };
    // The next best owners are unchecked, or wait only for the handoff of other shards.
    accepts_next_best = std::ranges::none_of(judged.copies, is_fit);
    // After them come the owners that lack points only if a silent sender holds any.
    accepts_silent_senders = accepts_next_best && std::ranges::none_of(judged.copies, is_fit);
    const auto fit_count = std::ranges::count_if(judged.copies, is_fit);
    const auto leavers = leaving.find(shard.id);
    for (const fitness::JudgedCopy& copy : judged.copies) {
      if (fit_count <= (is_fit(copy) ? 1 : 0)) continue;
      const bool is_changing =
          leavers != leaving.end() && std::ranges::none_of(judged.copies, [&](const auto& other) {
            return &other != &copy && is_fit(other) && !leavers->second.contains(other.id());
          });
      AddCovered(shard.id, !is_fit(copy), is_changing, &verdicts[copy.id()]);
    }
    if (others == unowned.end() || fit_count == 0) return;
    for (const NodeId other : others->second) {
      if (judged.Find(other) != nullptr) continue;
      // A node asks for such a copy only if its metadata and this verdict differ in age.
      AddCovered(shard.id, /*is_behind=*/true, /*is_changing=*/true, &verdicts[other]);
    }
  });
  std::erase_if(verdicts, [](const auto& each) { return each.second.behind.empty(); });
  for (auto& [node, verdict] : verdicts) std::ranges::sort(verdict.behind);
  return verdicts;
}

}  // namespace almanac::supervisor
