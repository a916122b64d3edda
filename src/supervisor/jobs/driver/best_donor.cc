// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/driver/best_donor.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/planted.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "supervisor/fitness/judge.h"

namespace almanac::supervisor {
namespace {

/// Even healthy copies differ in size, and uploading from another owner costs an extra comparison.
/// So another owner is preferred only if its copy is larger by a fifth, and by more bytes than a
/// quick merge could add.
constexpr std::uint64_t kLargerByOneIn = 5;
constexpr std::uint64_t kLargerByBytes = 1 << 20;

std::uint64_t KnownMissingValues(const model::ShardVerdict* verdict, NodeId node) {
  if (verdict == nullptr) return 0;
  const auto found = std::ranges::find(verdict->incomplete, node, &model::IncompleteCopy::node);
  if (found == verdict->incomplete.end()) return 0;
  return found->missing == 0 ? std::numeric_limits<std::uint64_t>::max() : found->missing;
}

bool IsBehind(const fitness::JudgedShard& shard, NodeId node) {
  if (PLANTED(BehindDonorIsFresh)) return false;
  const fitness::JudgedCopy* copy = shard.Find(node);
  return copy != nullptr &&
         copy->conditions.HasAny({fitness::Condition::kBehind, fitness::Condition::kJoining});
}

}  // namespace

bool IsDonorBehind(const model::Cluster& cluster, const CensusReport& census, ShardId shard,
                   NodeId donor, bool has_responded) {
  const DataNodeReport* node = census.Find(donor);
  if (has_responded && node != nullptr && node->state == DataNodeState::kDown &&
      !PLANTED(BehindDonorIsFresh)) {
    return true;
  }
  return IsBehind(fitness::Judge(fitness::Evidence{census, cluster}).OfShard(shard), donor);
}

NodeId BestDonor(const model::Cluster& cluster, const CensusReport& census, ShardId shard,
                 NodeId source) {
  const model::ShardView view = model::FindShard(cluster, shard);
  if (!view) return source;
  const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(shard);
  const model::Shard& listed = *std::ranges::find(view.group->shards, shard, &model::Shard::id);
  if (verdict != nullptr && verdict->is_clean() &&
      census.HashOfListings(listed) == verdict->listings) {
    return source;
  }
  NodeId best = source;
  const fitness::Judge judge(fitness::Evidence{census, cluster});
  const fitness::JudgedShard judged = judge.OfShard(listed);
  const auto flaws_of = [&](NodeId node) {
    return std::pair(IsBehind(judged, node), KnownMissingValues(verdict, node));
  };
  for (const fitness::JudgedCopy& copy : judged.copies) {
    const NodeId node = copy.id();
    const std::optional<std::uint64_t> bytes = census.BytesOf(node, shard);
    if (!bytes || !IsFit(copy.conditions, fitness::Purpose::kSource)) continue;
    const std::uint64_t to_beat = census.BytesOf(best, shard).value_or(*bytes);
    const bool is_larger = *bytes > to_beat + std::max(to_beat / kLargerByOneIn, kLargerByBytes);
    if (flaws_of(node) < flaws_of(best) || (flaws_of(node) == flaws_of(best) && is_larger))
      best = node;
  }
  return best;
}

}  // namespace almanac::supervisor
