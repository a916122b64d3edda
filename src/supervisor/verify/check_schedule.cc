// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/verify/check_schedule.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/census/activity.h"
#include "supervisor/census/disk_identity.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/jobs/removal_window.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::supervisor {
namespace {

/// Takes the place of verify-interval if that is unset. It caps the back-off between comparisons.
constexpr Duration kUsualInterval = std::chrono::hours(1);
/// A tick is 10 s by default. Only a shorter interval changes it, so that findings stay prompt.
constexpr int kTicksPerInterval = 360;
constexpr Duration kShortestTick = std::chrono::milliseconds(50);
constexpr Duration kLongestTick = std::chrono::seconds(10);
/// By default, a data node flushes a shard after 10 idle minutes; this is one tick more.
constexpr int kTicksUntilFlushed = 61;
/// How long a current shard must be unchanged to be at rest. Most clients write once a minute.
constexpr int kTicksUntilQuiet = 7;
constexpr unsigned kDoublingsMax = 16;

CheckedOwner OwnerOf(const DataNodeReport& node, const model::CopyState& state) {
  const ShardId shard = state.shard;
  CheckedOwner owner{.id = node.node.id, .address = node.node.tcp_address};
  const ListedCopy* copy = node.listing->Find(shard);
  if (copy != nullptr && !copy->has_error) owner.bytes = copy->bytes;
  owner.is_cold = copy == nullptr || !copy->is_hot;
  owner.returned_at = node.presence.returned_at;
  owner.has_missed_writes = AwaitsComparison(state);
  if (!node.activity || !node.activity_problem.empty()) return owner;
  const auto& shards = node.activity->statistics.shards;
  const auto counters = shards.find(shard);
  owner.cache_bytes = counters == shards.end() ? 0 : counters->second.cache_bytes;
  owner.file_bytes = counters == shards.end() ? 0 : counters->second.file_bytes;
  // A copy whose write-ahead log has failed cannot be flushed until its node restarts.
  owner.has_missed_writes = owner.has_missed_writes && node.write_fault() == nullptr &&
                            (counters == shards.end() || counters->second.log_errors == 0);
  owner.counted_at = node.activity->asked_at;
  owner.restarted_at = node.activity->restarted_at;
  return owner;
}

/// Queued handoff postpones a comparison, unless an owner without a queue has a far smaller copy.
bool IsHeldBack(const ReplicaCheck& check, const model::ShardVerdict* verdict) {
  if (std::ranges::none_of(check.owners, &CheckedOwner::has_queue)) return false;
  return std::ranges::none_of(check.owners, [&](const CheckedOwner& owner) {
    const bool is_reported =
        verdict != nullptr &&
        std::ranges::contains(verdict->incomplete, owner.id, &model::IncompleteCopy::node);
    return !owner.has_queue && !is_reported && owner.bytes < check.largest() / 2;
  });
}

/// Whether the verdict is newer than the census's listings, as that of a job can be. Only the next
/// listings show whether the shard has changed.
bool IsNewerThanListings(const ReplicaCheck& check, Instant now, WallTime wall) {
  return !check.verified.empty() && check.compared_at <= wall.unix_nanos &&
         check.compared_at > wall.unix_nanos - Duration(now - check.listed_at).count();
}

/// An index can be emptied or rebuilt while its node is stopped, which changes no listing.
bool MayHaveNewIndex(const CensusReport& report, const model::Shard& shard,
                     const model::ShardVerdict& verdict) {
  return std::ranges::any_of(shard.owners.list(), [&](const model::ShardOwner& owner) {
    const DataNodeReport* node = report.Find(owner.node_id);
    if (node == nullptr || !node->has_workload()) return false;
    const datanode::NodeStatistics& statistics = node->activity->statistics;
    const WallTime compared = report.TimeOn(owner.node_id, WallTime{verdict.compared_at});
    if (statistics.started.value_or(compared).unix_nanos <= compared.unix_nanos) return false;
    const auto counters = statistics.shards.find(shard.id);
    if (counters == statistics.shards.end()) return false;
    return (counters->second.files > 0 && counters->second.indexed_series == 0U) ||
           std::ranges::contains(verdict.unindexed, owner.node_id, &model::IncompleteCopy::node);
  });
}

/// A flush could overwrite the files of such a copy, so it cannot be compared.
bool HasOwnerWithoutFiles(const CensusReport& report, const model::Shard& shard) {
  return std::ranges::any_of(shard.owners.list(), [&](const model::ShardOwner& owner) {
    return HasStartedWithoutFiles(report, shard.id, owner.node_id);
  });
}

bool HasSilentOwner(const model::Cluster& cluster, const CensusReport& report, ShardId id) {
  const model::ShardView shard = model::FindShard(cluster, id);
  return shard && shard.is_live && !report.HashOfListings({id, shard.owners->list(), {}});
}

/// Release 0.7.0 records no digests, and neither does a comparison that has not waited for rest.
bool MayGainDigests(const CensusReport& report, const model::Shard& shard,
                    const model::ShardVerdict& verdict) {
  return verdict.copies.empty() && verdict.is_clean() &&
         std::ranges::all_of(shard.owners.list(), [&](const model::ShardOwner& owner) {
           return report.BytesOf(owner.node_id, shard.id) > datanode::kBytesWithoutAPointMax;
         });
}

/// ChangedShards(), and with the urgency kDigests the unchanged ones that may gain digests.
std::vector<ReplicaCheck> ShardsToCompare(const model::Cluster& cluster,
                                          const CensusReport& report) {
  const auto& verdicts = model::ObservationsOf(cluster).verdicts;
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  const auto queued = report.QueuedCopies();
  std::vector<ReplicaCheck> changed;
  const auto visit = [&](const model::Database&, const model::RetentionPolicy&,
                         const model::ShardGroup& group) {
    for (const model::Shard& shard : group.shards) {
      const std::optional<std::uint64_t> listings = report.HashOfListings(shard);
      const model::ShardVerdict* verdict = verdicts.Find(shard.id);
      if (!listings || busy.contains(shard.id) || HasDisplacedOwner(report, shard) ||
          HasOwnerWithoutFiles(report, shard)) {
        continue;
      }
      // Skip a shard unchanged since its verdict, unless that comparison failed: it may work now.
      const bool is_unchanged = verdict != nullptr && verdict->listings == *listings &&
                                verdict->problem.empty() &&
                                !MayHaveNewIndex(report, shard, *verdict);
      if (is_unchanged && !MayGainDigests(report, shard, *verdict)) continue;
      ReplicaCheck check{IdentityWithOwners(cluster, shard.id), {}, *listings};
      if (is_unchanged) check.urgency = CheckUrgency::kDigests;
      for (const model::ShardOwner& owner : shard.owners) {
        const DataNodeReport* node = report.Find(owner.node_id);
        if (node == nullptr || std::ranges::count(check.owners, owner.node_id, &CheckedOwner::id)) {
          continue;
        }
        check.owners.push_back(
            OwnerOf(*node, StateOfCopy(report, cluster, shard.id, owner.node_id)));
        check.owners.back().has_queue = queued.contains({shard.id, owner.node_id});
        check.listed_at = std::min(check.listed_at, node->listing->asked_at);
      }
      if (verdict != nullptr) {
        check.compared_at = verdict->compared_at;
        check.verified = verdict->copies;
      }
      check.disks_as_of = model::DisksAsOf(cluster);
      check.doubts_as_of = model::DoubtsAsOf(cluster, shard.id);
      check.last_job = model::JobsOf(cluster).last_id;
      check.has_lost_log = std::ranges::any_of(check.owners, [&](const CheckedOwner& owner) {
        return HasLostLogSince(cluster, owner.id, shard.id, verdict);
      });
      // Copies that a delete has emptied need a verdict too, if it would close a doubt.
      const bool is_doubted = std::ranges::any_of(check.owners, [&](const CheckedOwner& owner) {
        return owner.has_missed_writes && report.BytesOf(owner.id, shard.id);
      });
      if (check.owners.size() > 1 && (check.largest() > 0 || verdict != nullptr || is_doubted)) {
        changed.push_back(std::move(check));
      }
    }
  };
  ForEachKeptGroup(cluster, visit);
  return changed;
}

bool IsOnlyForDigests(const ReplicaCheck& check) { return check.urgency == CheckUrgency::kDigests; }

}  // namespace

std::vector<ReplicaCheck> ChangedShards(const model::Cluster& cluster, const CensusReport& report) {
  std::vector<ReplicaCheck> checks = ShardsToCompare(cluster, report);
  std::erase_if(checks, IsOnlyForDigests);
  return checks;
}

CheckSchedule::CheckSchedule(std::optional<Duration> interval)
    : interval_(interval),
      tick_(std::clamp<Duration>(interval.value_or(kUsualInterval) / kTicksPerInterval,
                                 kShortestTick, kLongestTick)) {}

bool CheckSchedule::IsAtRest(const ReplicaCheck& check, const Watch& watch, WallTime wall) const {
  const Duration quiet = check.listed_at - watch.unchanged_since;
  // A comparison flushes, which changes the listing. That change needs only one quiet tick.
  const bool is_settling = watch.was_compared && watch.unchanged_since <= watch.ended + tick_;
  if (interval_) {
    return std::ranges::all_of(check.owners, &CheckedOwner::is_cold) ||
           quiet >= tick_ * (check.compared_at == 0 || is_settling ? 1 : kTicksUntilFlushed);
  }
  const bool is_current = check.shard.start <= wall.unix_nanos && wall.unix_nanos < check.shard.end;
  if (quiet < (is_current ? tick_ * kTicksUntilQuiet : tick_ / 2)) return false;
  return std::ranges::all_of(check.owners, [&](const CheckedOwner& owner) {
    if (owner.is_cold) return true;
    if (owner.cache_bytes == 0U && owner.counted_at >= watch.unchanged_since) return true;
    // Without recent statistics, wait for the idle flush. A restart begins that wait again.
    const Instant since =
        std::max(watch.unchanged_since, owner.returned_at.value_or(Instant::min()));
    return (!owner.cache_bytes ||
            owner.counted_at + tick_ * kTicksUntilFlushed < check.listed_at) &&
           check.listed_at - since >= tick_ * kTicksUntilFlushed;
  });
}

std::optional<CheckUrgency> CheckSchedule::UrgencyOf(const ReplicaCheck& check, const Watch& watch,
                                                     const model::ShardVerdict* verdict,
                                                     Instant now) const {
  const Duration since = now - watch.ended;
  const Duration wait = std::min<Duration>(tick_ * (1 << std::min(watch.setbacks, kDoublingsMax)),
                                           std::max(interval_.value_or(kUsualInterval), tick_));
  if (watch.was_compared && since < (watch.has_failed ? wait : tick_)) return std::nullopt;
  const bool has_finding = verdict != nullptr && !verdict->is_clean();
  if (watch.is_suspect || (has_finding && since >= wait)) return CheckUrgency::kSuspect;
  if (check.is_at_rest) return IsOnlyForDigests(check) ? check.urgency : CheckUrgency::kResting;
  if (IsOnlyForDigests(check)) return std::nullopt;
  return interval_ && since >= *interval_ ? std::optional(CheckUrgency::kPeriodic) : std::nullopt;
}

DueChecks CheckSchedule::Due(const model::Cluster& cluster, const CensusReport& report,
                             Instant statistics_at, Instant now, WallTime wall) {
  std::map<ShardId, Watch> kept;
  DueChecks due;
  for (ReplicaCheck& check : ShardsToCompare(cluster, report)) {
    const ShardId shard = check.shard.id;
    const bool has_changed = !IsOnlyForDigests(check);
    if (!has_changed && without_digests_.contains(shard)) continue;
    auto known = watches_.extract(shard);
    Watch& watch = kept[shard] = known ? std::move(known.mapped()) : Watch{.ended = now};
    if (std::exchange(watch.listings, check.listings) != check.listings) {
      watch.unchanged_since = check.listed_at;
    }
    const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(shard);
    const LossSign sign =
        has_changed ? watch.loss.Observe(check, statistics_at, tick_) : LossSign::kNone;
    due.needs_statistics = due.needs_statistics || sign == LossSign::kNeedsStatistics;
    // ForgetVerdicts() removes a clean verdict from before the missed writes.
    const bool has_missed_writes =
        verdict == nullptr && std::ranges::any_of(check.owners, &CheckedOwner::has_missed_writes);
    watch.is_suspect = watch.is_suspect || sign == LossSign::kEvident ||
                       (has_changed && check.has_lost_log) || has_missed_writes;
    check.is_at_rest = IsAtRest(check, watch, wall);
    if (has_changed) ++(check.is_at_rest ? due.at_rest : due.busy);
    auto urgency = UrgencyOf(check, watch, verdict, now);
    if (IsNewerThanListings(check, now, wall)) urgency.reset();
    if (urgency && IsHeldBack(check, verdict)) {
      urgency.reset();
      // Only statistics show that the queue has drained, and the census may not be reading them.
      due.needs_statistics = due.needs_statistics || statistics_at < now - tick_ * kTicksUntilQuiet;
    }
    watch.due_since = urgency ? std::optional(watch.due_since.value_or(now)) : std::nullopt;
    if (!urgency) continue;
    check.urgency = *urgency;
    check.due_since = watch.due_since.value_or(now);
    due.checks.push_back(std::move(check));
  }
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  std::erase_if(watches_, [&](const auto& entry) {
    const auto& [shard, watch] = entry;
    if (watch.is_suspect && busy.contains(shard)) return false;
    return (!watch.was_compared || now - watch.ended > tick_ * kTicksUntilQuiet) &&
           !HasSilentOwner(cluster, report, shard);
  });
  watches_.merge(kept);
  std::erase_if(without_digests_, [&](ShardId id) { return !model::FindShard(cluster, id); });
  // The oldest verdict breaks ties, because a new leader finds all shards due at the same time.
  std::ranges::stable_sort(due.checks, {}, [](const ReplicaCheck& check) {
    return std::tuple(check.urgency, check.due_since, check.compared_at);
  });
  return due;
}

bool CheckSchedule::Conclude(const ReplicaCheck& check, const model::ShardVerdict* verdict,
                             Instant now) {
  Watch& watch = watches_[check.shard.id];
  watch.was_compared = true;
  watch.ended = now;
  watch.due_since.reset();
  watch.setbacks = verdict != nullptr && verdict->is_clean() ? 0 : watch.setbacks + 1;
  watch.has_failed = verdict == nullptr;
  if (verdict == nullptr) return false;
  watch.loss.Accept(check);
  if (check.is_at_rest && verdict->is_clean() && verdict->copies.empty()) {
    without_digests_.insert(check.shard.id);
  } else {
    without_digests_.erase(check.shard.id);
  }
  watch.is_unconfirmed = !verdict->is_clean() && !watch.is_unconfirmed;
  watch.is_suspect = watch.is_unconfirmed;
  return !watch.is_unconfirmed;
}

}  // namespace almanac::supervisor
