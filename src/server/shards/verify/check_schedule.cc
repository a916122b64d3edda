// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/verify/check_schedule.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "model/observations.h"
#include "model/shard_jobs.h"

namespace almanac::server {
namespace {

/// 10 s by default, and never more: findings must not wait for a longer interval.
constexpr int kTicksPerInterval = 360;
constexpr Duration kShortestTick = std::chrono::milliseconds(50);
constexpr Duration kLongestTick = std::chrono::seconds(10);
/// A data node flushes a shard after 10 idle minutes, so a comparison then adds no file.
constexpr int kTicksUntilFlushed = 60;
/// A node's return casts doubt on the shards that are first seen changed within this time.
constexpr int kTicksAfterReturn = 6;
constexpr unsigned kDoublingsMax = 16;
/// Several times what a shard's log holds before a flush.
constexpr std::uint64_t kHollowGapBytes = std::uint64_t{256} << 20;

double Fullness(const ReplicaCheck& check) {
  return static_cast<double>(check.smallest() + 1) / static_cast<double>(check.largest() + 1);
}

}  // namespace

std::vector<ReplicaCheck> ChangedShards(const model::Cluster& cluster, const CensusReport& report,
                                        WallTime now) {
  const auto& verdicts = model::ObservationsOf(cluster).verdicts;
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  std::vector<ReplicaCheck> changed;
  const auto visit = [&](const model::Database& database, const model::RetentionPolicy& policy,
                         const model::ShardGroup& group) {
    for (const model::Shard& shard : group.shards) {
      const std::optional<std::uint64_t> listings = report.ListingsOf(shard);
      const model::ShardVerdict* verdict = verdicts.Find(shard.id);
      if (!listings || busy.contains(shard.id)) continue;
      // What kept a comparison from ending can pass without a change of the listings.
      if (verdict != nullptr && verdict->listings == *listings && verdict->problem.empty())
        continue;
      ReplicaCheck check{
          {shard.id, database.name, policy.name, group.start_time, group.end_time}, {}, *listings};
      for (const model::ShardOwner& owner : shard.owners) {
        const DataNodeReport* node = report.Find(owner.node_id);
        if (node == nullptr || std::ranges::count(check.owners, owner.node_id, &CheckedOwner::id)) {
          continue;
        }
        check.owners.push_back({owner.node_id, node->node.tcp_address,
                                report.BytesOf(owner.node_id, shard.id).value_or(0)});
      }
      if (check.owners.size() > 1 && (check.largest() > 0 || verdict != nullptr)) {
        changed.push_back(std::move(check));
      }
    }
  };
  ForEachKeptGroup(cluster, now, visit);
  std::ranges::stable_sort(changed, {}, Fullness);
  return changed;
}

bool IsHollow(const ReplicaCheck& check, const CheckedOwner& owner) {
  return owner.bytes < check.largest() / 4 && check.largest() - owner.bytes > kHollowGapBytes;
}

CheckSchedule::CheckSchedule(Duration interval)
    : interval_(interval),
      tick_(std::clamp<Duration>(interval / kTicksPerInterval, kShortestTick, kLongestTick)) {}

// Replicas that get the same writes keep their difference in size, however fast their logs grow.
void CheckSchedule::Observe(const ReplicaCheck& check, const CensusReport& report, Watch* watch) {
  Instant listed_at = Instant::max();
  watch->is_cold = true;
  for (const CheckedOwner& owner : check.owners) {
    const DataNodeReport& node = *report.Find(owner.id);
    const ListedCopy* copy = node.listing->Find(check.shard.id);
    listed_at = std::min(listed_at, node.listing->asked_at);
    watch->is_cold = watch->is_cold && (copy == nullptr || !copy->is_hot);
    watch->is_suspect = watch->is_suspect || node.returned_at > watch->began;
  }
  if (std::exchange(watch->listings, check.listings) != check.listings) {
    watch->unchanged_since = listed_at;
  }
  if (std::exchange(watch->listed_at, listed_at) == listed_at) return;
  const std::uint64_t gap = check.largest() - check.smallest();
  watch->least_gap = std::min(watch->least_gap, gap);
  watch->least_size = std::min(watch->least_size, check.largest());
  const bool is_skewed = gap > watch->least_gap + watch->least_size / 2;
  watch->skewed_listings = is_skewed ? watch->skewed_listings + 1 : 0;
}

std::optional<CheckUrgency> CheckSchedule::UrgencyOf(const Watch& watch,
                                                     const model::ShardVerdict* verdict,
                                                     Instant now) const {
  const Duration since = now - watch.ended;
  const Duration wait = std::min<Duration>(tick_ * (1 << std::min(watch.setbacks, kDoublingsMax)),
                                           std::max(interval_, tick_));
  const bool has_finding = verdict != nullptr && !verdict->is_clean();
  if (watch.was_compared && since < (watch.has_failed ? wait : tick_)) return std::nullopt;
  // Compared, but without a verdict: it has just been repaired.
  if (watch.is_suspect || watch.skewed_listings > 1 || (watch.was_compared && verdict == nullptr) ||
      (has_finding && since >= wait)) {
    return CheckUrgency::kSuspect;
  }
  // Neither a shard's first flush nor a look at the result of our own gives it a second file.
  const bool is_settling = watch.was_compared && watch.unchanged_since <= watch.ended + tick_;
  const Duration rest = verdict == nullptr || is_settling ? tick_ : tick_ * kTicksUntilFlushed;
  if (watch.is_cold || watch.listed_at - watch.unchanged_since >= rest) {
    return verdict != nullptr ? CheckUrgency::kChanged : CheckUrgency::kRoutine;
  }
  return since >= interval_ ? std::optional(CheckUrgency::kRoutine) : std::nullopt;
}

std::vector<ReplicaCheck> CheckSchedule::Due(std::vector<ReplicaCheck> changed,
                                             const model::Cluster& cluster,
                                             const CensusReport& report, Instant now) {
  std::map<ShardId, Watch> kept;
  std::vector<ReplicaCheck> due;
  for (ReplicaCheck& check : changed) {
    const ShardId shard = check.shard.id;
    auto known = watches_.extract(shard);
    Watch& watch = kept[shard];
    watch = known ? known.mapped()
                  : Watch{.began = now - tick_ * kTicksAfterReturn,
                          .ended = now,
                          .least_size = check.largest()};
    Observe(check, report, &watch);
    const auto urgency = UrgencyOf(watch, model::ObservationsOf(cluster).verdicts.Find(shard), now);
    if (!urgency) continue;
    check.urgency = *urgency;
    due.push_back(std::move(check));
  }
  std::erase_if(watches_, [&](const auto& entry) {
    return !entry.second.was_compared || now - entry.second.ended > tick_ * kTicksAfterReturn;
  });
  watches_.merge(kept);
  std::ranges::stable_sort(due, {}, &ReplicaCheck::urgency);
  return due;
}

bool CheckSchedule::Postpones(const ReplicaCheck& check, const model::ShardVerdict* verdict) {
  if (std::ranges::none_of(check.owners, &CheckedOwner::has_queue)) return false;
  Watch& watch = watches_[check.shard.id];
  watch.is_suspect = true;
  watch.setbacks = std::min(watch.setbacks, 1U);
  return std::ranges::none_of(check.owners, [&](const CheckedOwner& owner) {
    const bool is_reported =
        verdict != nullptr &&
        std::ranges::count(verdict->incomplete, owner.id, &model::IncompleteCopy::node) > 0;
    return !owner.has_queue && !is_reported && owner.bytes < check.largest() / 2;
  });
}

bool CheckSchedule::Conclude(const ReplicaCheck& check, const model::ShardVerdict* verdict,
                             Instant began, Instant now) {
  Watch& watch = watches_[check.shard.id];
  watch.was_compared = true;
  watch.began = began;
  watch.ended = now;
  watch.setbacks = verdict != nullptr && verdict->is_clean() ? 0 : watch.setbacks + 1;
  watch.has_failed = verdict == nullptr;
  if (verdict == nullptr) {
    watch.is_suspect = true;
    return false;
  }
  watch.least_gap = check.largest() - check.smallest();
  watch.least_size = check.largest();
  watch.skewed_listings = 0;
  watch.is_unconfirmed = !verdict->is_clean() && !watch.is_unconfirmed;
  watch.is_suspect = watch.is_unconfirmed;
  return !watch.is_unconfirmed;
}

}  // namespace almanac::server
