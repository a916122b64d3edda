// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/leases/querier_turns.h"

#include <algorithm>
#include <chrono>

#include "base/numbers.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kTurnSlack{1};

bool WasAwaySince(const QuerierNode& node, std::optional<Instant> time) {
  return node.is_absent() || node.presence.returned_at > time;
}

/// A node waits for its run-interval after each run, so a slow run delays its next request. That
/// excuses little if the node was away, because a freeze is then the likelier cause.
bool IsOnTime(Duration gap, Duration period, bool was_away) {
  return gap - period <= period / (was_away ? 20 : 2) + kTurnSlack;
}

/// A record lags behind its node by a run, so a shard that expires during a long run can mark the
/// holder needlessly. Returns whether the run at `granted` has left the expired groups behind.
bool HasPassedExpiredGroups(const QuerierSituation& at, const model::QueryRunner& record,
                            WallTime granted) {
  const Duration lag = std::min(at.facts.Of(record.node).clock_offset, Duration());
  return record.node == at.lease.owner && record.expired_until != 0 &&
         std::ranges::all_of(at.facts.queries, [&](const model::QueryReach& query) {
           const auto first = query.FirstResultAfter(ClampedSum(granted.unix_nanos, lag.count()));
           return ClampedSum(first, -query.look_back) >= record.expired_until;
         });
}

}  // namespace

QuerierTurns::History QuerierTurns::Of(const QuerierSituation& at, NodeId node) const {
  History its;
  const model::QueryRunner* record = at.lease.FindRunner(node);
  if (const auto found = nodes_.find(node); found != nodes_.end()) {
    its = found->second;
  } else if (record != nullptr && record->granted_at != 0) {
    its = {Phase::kGranted, at.InstantOf(record->granted_at), WallTime{record->granted_at}};
    if (record->period > 0) its.last_gap = its.period = Duration(record->period);
  }
  // A new process remembers no run, and may have another run-interval.
  const supervisor::Certainty restart =
      at.facts.Of(node).presence.RestartSince(its.asked_at.value_or(Instant::min()));
  return restart == supervisor::Certainty::kProved ? History() : its;
}

bool QuerierTurns::IsRegular(const QuerierSituation& at, NodeId node) const {
  const History its = Of(at, node);
  const model::QueryRunner* record = at.lease.FindRunner(node);
  if (its.phase == Phase::kRefused || !its.asked_at || record == nullptr) return false;
  // The grant's log entry has failed, so the node has not run.
  if (record->granted_until < its.granted_wall.unix_nanos) return false;
  const bool was_away = WasAwaySince(at.facts.Of(node), its.asked_at);
  if (!its.period) return !was_away;
  const Duration gap = at.now - *its.asked_at;
  return IsOnTime(gap, *its.period, was_away) ||
         (!was_away && gap - *its.period - kLongRunMax < Duration(at.lease.duration) &&
          HasPassedExpiredGroups(at, *record, its.granted_wall));
}

bool QuerierTurns::NoteRequest(const QuerierSituation& at, NodeId node) {
  // Any caller can make up an id.
  std::erase_if(nodes_, [&](const auto& each) { return !at.facts.nodes.contains(each.first); });
  History its = Of(at, node);
  const Duration gap = at.now - its.asked_at.value_or(at.now);
  const bool was_away = WasAwaySince(at.facts.Of(node), its.asked_at);
  if (!IsRegular(at, node)) {
    its.phase = Phase::kRefused;
  } else if (!its.period) {
    its.phase = at.lease.FindRunner(node)->is_unsafe ? Phase::kUnproved : Phase::kRefused;
  } else {
    const bool was_late = its.phase == Phase::kUnproved && !IsOnTime(*its.period, gap, was_away);
    its.phase = was_late ? Phase::kRefused : Phase::kTurn;
  }
  if (its.asked_at && !was_away) {
    its.period = std::min(gap, its.last_gap.value_or(gap));
    its.last_gap = gap;
  }
  its.asked_at = at.now;
  nodes_[node] = its;
  return its.phase == Phase::kTurn;
}

void QuerierTurns::NoteGrant(const QuerierSituation& at, NodeId node) {
  nodes_[node].phase = Phase::kGranted;
  nodes_[node].granted_wall = at.wall_now;
}

void QuerierTurns::NoteRefusal(NodeId node) {
  if (nodes_[node].phase == Phase::kTurn) nodes_[node].phase = Phase::kRefused;
}

void QuerierTurns::Describe(const QuerierSituation& at, model::QueryRunner* record) const {
  const History its = Of(at, record->node);
  record->granted_at = its.phase == Phase::kGranted ? its.granted_wall.unix_nanos : 0;
  record->period = its.period.value_or(Duration()).count();
}

bool QuerierTurns::WouldBlockATurn(const QuerierSituation& at, NodeId asker) const {
  return std::ranges::any_of(at.facts.nodes, [&](const auto& each) {
    if (each.first == asker || each.second.is_absent() || !IsRegular(at, each.first)) return false;
    const History other = Of(at, each.first);
    // Nodes usually share their settings, and the asker's next request will show its own period.
    const std::optional<Duration> period = other.period ? other.period : PeriodOf(at, asker);
    if (!period) return true;
    const Duration overdue = at.now - other.asked_at.value_or(at.now) - *period;
    return overdue + *period / 10 > -Duration(at.lease.duration) && overdue < kLongRunMax;
  });
}

}  // namespace almanac::server
