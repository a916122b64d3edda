// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/activity_watch.h"

#include <algorithm>
#include <utility>

#include "base/numbers.h"
#include "datanode/copy_signs.h"

namespace almanac::supervisor {
namespace {

/// Rates cover at least this time, and samples of the history are at least this far apart.
constexpr Duration kRateSpan = kActivityInterval - std::chrono::seconds(5);
/// Older counters are not used as the baseline for rates and faults.
constexpr Duration kBaselineLife = 4 * kActivityInterval;

std::optional<Duration> ClockOffsetOf(const datanode::NodeStatistics& statistics,
                                      const CallTiming& timing) {
  if (!statistics.clock) return std::nullopt;
  const std::int64_t theirs = statistics.clock->unix_nanos;
  const std::int64_t ours =
      std::max(timing.asked.unix_nanos, std::min(theirs, timing.received.unix_nanos));
  return Duration(ClampedSum(theirs, -ours));
}

/// Omits the shards that have stored no points.
std::map<ShardId, std::uint64_t> PointsStoredBetween(const datanode::NodeStatistics& before,
                                                     const datanode::NodeStatistics& now) {
  std::map<ShardId, std::uint64_t> stored;
  for (const auto& [id, shard] : now.shards) {
    const auto old = before.shards.find(id);
    const std::uint64_t points =
        CounterRise(old == before.shards.end() ? 0 : old->second.points, shard.points);
    if (points > 0) stored[id] = points;
  }
  return stored;
}

/// For a reading that no other will follow, and whose faults would therefore never end. Failed
/// writes end with their process, and every fault ends when the reading is too old to describe it.
std::shared_ptr<const NodeActivity> WithoutOutdatedFaults(
    std::shared_ptr<const NodeActivity> activity, const DataNodeReport& node, Instant now) {
  const bool is_old = now - activity->asked_at > kBaselineLife;
  const bool ends_writes = is_old || node.presence.returned_at > activity->asked_at;
  if (!(ends_writes && activity->write_fault) && !(is_old && !activity->pending.empty())) {
    return activity;
  }
  NodeActivity rest = *activity;
  rest.write_fault.reset();
  if (is_old) {
    rest.pending.clear();
    rest.stalled.clear();
  }
  return std::make_shared<const NodeActivity>(std::move(rest));
}

}  // namespace

std::uint64_t ActivityWatch::WatchedNode::Count(const model::Cluster& cluster,
                                                const CallTiming& timing, NodeActivity* next) {
  const datanode::NodeStatistics none;
  const datanode::NodeStatistics& now = next->statistics;
  const bool has_restarted = activity && timing.has_new_counters;
  const bool has_baseline = activity && timing.asked_at - activity->asked_at <= kBaselineLife;
  if (activity) next->restarted_at = has_restarted ? timing.asked_at : activity->restarted_at;
  if (has_restarted) queues.NoteRestart();
  if (has_restarted || !has_baseline) writes = {};
  const datanode::NodeStatistics& before =
      has_baseline && !has_restarted ? activity->statistics : none;
  const Duration span = has_baseline ? timing.asked_at - activity->asked_at : Duration::zero();
  const std::uint64_t failed = writes.Observe(cluster, before, now, span, timing.asked_at);
  next->write_fault = writes.fault();
  const auto is_unclear = [](const auto& copy) { return IsReplayUnclear(copy.second); };
  next->is_suspect =
      writes.is_suspect() || (has_restarted && std::ranges::any_of(now.shards, is_unclear));
  if (!has_baseline) {
    totals = {{timing.asked_at}};
    return failed;
  }
  const Totals& last = totals.back();
  Totals sums{timing.asked_at,
              last.points,
              last.failed_writes + failed,
              last.queries + CounterRise(before.queries, now.queries),
              last.query_nanos + CounterRise(before.query_nanos, now.query_nanos),
              PointsStoredBetween(before, now)};
  for (const auto& [shard, points] : sums.new_points) {
    if (!now.shards.at(shard).is_internal) sums.points += points;
  }
  totals.push_back(std::move(sums));
  while (timing.asked_at - totals[1].at >= kRateSpan) totals.pop_front();
  return failed;
}

std::optional<WorkloadRates> ActivityWatch::WatchedNode::Rates() const {
  const Totals& first = totals.front();
  const Totals& last = totals.back();
  if (last.at <= first.at) return std::nullopt;
  const auto rise = [&](auto total) { return static_cast<double>(last.*total - first.*total); };
  const double span = std::chrono::duration<double>(last.at - first.at).count();
  const double queries = rise(&Totals::queries);
  return WorkloadRates{rise(&Totals::points) / span, rise(&Totals::failed_writes) / span,
                       queries / span,
                       queries > 0 ? rise(&Totals::query_nanos) / 1e9 / queries : 0};
}

std::map<ShardId, double> ActivityWatch::WatchedNode::ShardRates() const {
  std::map<ShardId, double> rates;
  const double span = std::chrono::duration<double>(totals.back().at - totals.front().at).count();
  for (std::size_t i = 1; i < totals.size() && span > 0; ++i) {
    for (const auto& [shard, points] : totals[i].new_points) {
      rates[shard] += static_cast<double>(points) / span;
    }
  }
  return rates;
}

void ActivityWatch::Observe(Readings* readings, NodeId node, datanode::NodeStatistics statistics,
                            const CallTiming& timing, const CensusReport& report,
                            const FindLossyQueues& find_lossy) const {
  WatchedNode& watched = (*readings)[node];
  watched.problem = statistics.handoff.reason;
  watched.is_hidden = statistics.handoff.state == datanode::HandoffQueues::State::kHidden;
  watched.is_too_large = statistics.handoff.is_too_large;
  // Only periodic reads would show that a certificate has been renewed. Once it has expired, the
  // handshake fails, so the last known expiry must stay.
  if (is_periodic_ && (statistics.is_listed() || statistics.certificate_expiry)) {
    watched.certificate_expiry = statistics.certificate_expiry;
  }
  if (!statistics.is_listed()) return;
  NodeActivity next{timing.asked_at, std::move(statistics)};
  next.clock_offset = ClockOffsetOf(next.statistics, timing);
  // A follower reads no statistics, but it does see the nodes return. A node opens its handoff
  // queues before it responds to a ping, so they have been open at least since then.
  const DataNodeReport* seen = report.Find(node);
  if (!watched.activity && seen != nullptr && seen->presence.returned_at < report.leads_since) {
    next.restarted_at = seen->presence.returned_at;
  }
  const bool has_failed = watched.Count(*report.cluster, timing, &next) > 0;
  watched.queues.Observe(report, &next, find_lossy(watched.activity.get(), next, has_failed));
  next.workload = {timing.received, watched.Rates(), next.statistics.series, 0,
                   next.pending.size()};
  next.shard_rates = watched.ShardRates();
  for (const auto& queue : next.pending) {
    next.workload.handoff_bytes += next.statistics.handoff.queues.at(queue).disk_bytes;
  }
  if (watched.activity) next.history = watched.activity->history;
  const auto age = [&](const Workload& sample) {
    return Duration(timing.received.unix_nanos - sample.time.unix_nanos);
  };
  // A negative age means that the clock was set back.
  std::erase_if(next.history, [&](const Workload& sample) {
    return age(sample) > kHistorySpan || age(sample) < Duration::zero();
  });
  if (next.workload.rates && (next.history.empty() || age(next.history.back()) >= kRateSpan)) {
    next.history.push_back(next.workload);
  }
  watched.activity = std::make_shared<const NodeActivity>(std::move(next));
}

void ActivityWatch::Fill(Readings* readings, CensusReport* report) const {
  std::erase_if(*readings, [&](const auto& entry) { return report->Find(entry.first) == nullptr; });
  for (DataNodeReport& node : report->nodes) {
    WatchedNode& watched = (*readings)[node.node.id];
    if (!is_periodic_ && watched.activity) {
      watched.activity = WithoutOutdatedFaults(watched.activity, node, report->taken_at);
    }
    node.activity = watched.activity;
    node.activity_problem = watched.problem;
    node.hides_statistics = watched.is_hidden;
    node.has_too_many_statistics = watched.is_too_large;
    if (const std::optional<WallTime> http = watched.certificate_expiry) {
      node.certificate_expiry =
          WallTime{std::min(http->unix_nanos, node.certificate_expiry.value_or(*http).unix_nanos)};
    }
  }
}

}  // namespace almanac::supervisor
