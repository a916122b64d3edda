// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/write_watch.h"

#include <algorithm>

#include "model/lookups.h"

namespace almanac::supervisor {
namespace {

/// Two responses count as separate observations only if they are this far apart. Closer ones can
/// both show the same write in flight.
constexpr std::chrono::seconds kDistinctObservationGap{5};
/// Without writes, error counters that stay unchanged for this long end a fault.
constexpr std::chrono::seconds kIdleTimeToClearFault{35};

std::uint64_t ExcessOver(std::uint64_t whole, std::uint64_t part) {
  return whole - std::min(whole, part);
}

bool IsDroppedShard(const model::Cluster& cluster, ShardId id) {
  if (id == ShardId() || id > cluster.public_state().max_shard_id) return false;
  const model::ShardView shard = model::FindShard(cluster, id);
  return !shard || !shard.is_live;
}

}  // namespace

std::map<WriteWatch::StreakKey, WriteWatch::Signs> WriteWatch::Compare(
    const model::Cluster& cluster, const datanode::NodeStatistics& before,
    const datanode::NodeStatistics& statistics) {
  using enum WriteFailure;
  using datanode::NodeStatistics;
  using datanode::ShardCounters;
  std::map<StreakKey, Signs> found;
  bool is_shard_reached = false;
  std::uint64_t internal_points = 0;
  std::uint64_t user_points = 0;
  for (const auto& entry : statistics.shards) {
    const ShardId id = entry.first;
    const ShardCounters& shard = entry.second;
    const auto known = before.shards.find(id);
    const ShardCounters old = known == before.shards.end() ? ShardCounters() : known->second;
    const auto rise = [&](auto counter) { return CounterRise(old.*counter, shard.*counter); };
    const std::uint64_t requests = rise(&ShardCounters::requests);
    if (requests == 0 && rise(&ShardCounters::log_errors) == 0) continue;
    is_shard_reached = is_shard_reached || !shard.is_internal;
    (shard.is_internal ? internal_points : user_points) += rise(&ShardCounters::points);
    if (IsDroppedShard(cluster, id)) continue;
    const std::uint64_t stored = rise(&ShardCounters::stored);
    const bool has_stored = stored > 0;
    found[{kLog, id}] = {rise(&ShardCounters::log_errors), has_stored, true};
    found[{kCache, id}] = {rise(&ShardCounters::cache_errors), has_stored};
    // A client's request that gives a new field two types raises only fieldsCreate, by two.
    const std::uint64_t explained =
        rise(&ShardCounters::engine_errors) + rise(&ShardCounters::fields_created) / 2;
    const std::uint64_t unexplained = ExcessOver(requests, explained + stored);
    found[{kShard, id}] = {has_stored ? 0 : unexplained, has_stored, false, unexplained > stored};
  }
  const auto rise = [&](auto counter) { return CounterRise(before.*counter, statistics.*counter); };
  const std::uint64_t errors = rise(&NodeStatistics::write_errors);
  const std::uint64_t unstored =
      ExcessOver(rise(&NodeStatistics::points_offered), internal_points + user_points);
  // A dropped copy takes its counters with it, so its points look as if they had reached no shard.
  const auto is_gone = [&](const auto& entry) {
    return statistics.Find(entry.first) == nullptr && IsDroppedShard(cluster, entry.first);
  };
  const bool is_turned_away =
      !is_shard_reached && unstored > 0 && std::ranges::none_of(before.shards, is_gone);
  const bool lacks_handoff =
      statistics.handoff_writes == 0 && rise(&NodeStatistics::points_undelivered) > 0;
  found[{kNoShard, ShardId()}] = {is_turned_away ? errors : 0, is_shard_reached, false,
                                  errors > 0 && unstored > user_points};
  found[{kTimeout, ShardId()}] = {rise(&NodeStatistics::write_timeouts), is_shard_reached};
  found[{kNoHandoff, ShardId()}] = {lacks_handoff ? std::max<std::uint64_t>(errors, 1) : 0,
                                    is_shard_reached};
  return found;
}

std::uint64_t WriteWatch::Observe(const model::Cluster& cluster,
                                  const datanode::NodeStatistics& before,
                                  const datanode::NodeStatistics& statistics, Duration span,
                                  Instant now) {
  const std::map<StreakKey, Signs> found = Compare(cluster, before, statistics);
  std::uint64_t failures = 0;
  const bool has_mostly_failed =
      std::ranges::any_of(found, [](const auto& entry) { return entry.second.has_mostly_failed; });
  // When most writes begin to fail, request an early read of the statistics, but only once. If
  // that read confirms no fault of the node, further failures are attributed to the clients.
  is_suspect_ = has_mostly_failed && !had_mostly_failed_;
  had_mostly_failed_ = has_mostly_failed;
  for (const auto& [key, signs] : found) {
    if (signs.failures == 0) continue;
    const auto [entry, is_new] = streaks_.try_emplace(key);
    Streak& streak = entry->second;
    const Duration gap = is_new ? span : now - streak.failed_at;
    is_suspect_ = true;
    if (!is_new && !streak.is_confirmed && gap < kDistinctObservationGap) continue;
    // Drop the failures counted since the node's start, because their time span is unknown.
    if (streak.span == Duration::zero()) streak.failures = 0;
    streak = {streak.failures + signs.failures, streak.span + gap, now,
              signs.is_certain || !is_new};
    if (streak.is_confirmed) failures += signs.failures;
  }
  std::erase_if(streaks_, [&](const auto& entry) {
    const auto& [key, streak] = entry;
    if (IsDroppedShard(cluster, key.second)) return true;
    const auto signs = found.find(key);
    if (signs != found.end() && signs->second.failures > 0) return false;
    const Duration quiet = now - streak.failed_at;
    const bool has_succeeded = signs != found.end() && signs->second.has_succeeded;
    return (has_succeeded && (!streak.is_confirmed || quiet >= kDistinctObservationGap)) ||
           quiet >= kIdleTimeToClearFault;
  });
  is_suspect_ = is_suspect_ || fault().has_value();
  return failures;
}

std::optional<WriteFault> WriteWatch::fault() const {
  std::optional<WriteFault> fault;
  for (const auto& [key, streak] : streaks_) {
    if (!streak.is_confirmed || (fault && fault->cause != key.first)) continue;
    if (!fault) fault = WriteFault{key.first};
    fault->failures += streak.failures;
    if (key.second != ShardId()) fault->shards.push_back(key.second);
    fault->span = std::max(fault->span, streak.span);
  }
  return fault;
}

}  // namespace almanac::supervisor
