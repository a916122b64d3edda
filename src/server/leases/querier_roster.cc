// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/leases/querier_roster.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/numbers.h"

namespace almanac::server {
namespace {

/// A request may come this much later than twice the node's pace.
constexpr std::chrono::seconds kLeaseRequestSlack{1};
/// A longer time between two requests counts as this pace, so that every wait for a node ends.
constexpr std::chrono::minutes kLeaseRequestPaceMax{5};
/// The census notices a node's return within this time, unless it cannot reach the node.
constexpr std::chrono::seconds kReturnNoticedWithin{15};

}  // namespace

QuerierRoster::Requests QuerierRoster::Of(NodeId node) const {
  const auto found = nodes_.find(node);
  return found == nodes_.end() ? Requests() : found->second;
}

void QuerierRoster::NoteRequest(const QuerierSituation& at, NodeId node) {
  // Any caller can make up an id.
  std::erase_if(nodes_, [&](const auto& each) {
    return !at.facts.nodes.contains(each.first) && each.first != at.lease.owner;
  });
  for (const auto& [id, listed] : at.facts.nodes) nodes_.try_emplace(id, Requests{at.now});
  Requests& its = nodes_[node];
  if (at.facts.Of(node).state == QuerierState::kDown) {
    its.asks_while_down_since = its.asks_while_down_since.value_or(at.now);
  } else {
    its.asks_while_down_since.reset();
    if (const std::optional<Instant> last = LastRequest(at, node)) {
      its.pace = std::min<Duration>(at.now - *last, kLeaseRequestPaceMax);
    }
  }
  its.expected_since = its.asked_at = at.now;
  if (std::exchange(its.may_be_running, false) && node == at.lease.owner) {
    its.finished_wall = its.granted_wall;
  }
}

void QuerierRoster::NoteNoQueries(Instant now) {
  for (auto& [id, its] : nodes_) {
    its.expected_since = now;
    its.asked_at.reset();
    its.may_be_running = false;
  }
}

// A node whose clock is behind remembers an earlier time.
std::int64_t QuerierRoster::LastRunOf(const QuerierSituation& at, NodeId node) const {
  const std::int64_t lag = std::min(at.facts.Of(node).clock_offset, Duration()).count();
  const model::QueryRunner* record = RecordOf(at, node);
  if (record == nullptr) return ClampedSum(at.wall_now.unix_nanos, lag);
  return std::max(record->last_run, ClampedSum(Of(node).finished_wall.unix_nanos, lag));
}

std::optional<model::QueryRunner> QuerierRoster::NoteGrant(const QuerierSituation& at,
                                                           NodeId node) {
  const std::int64_t now = at.wall_now.unix_nanos;
  model::QueryRunner next{node, LastRunOf(at, node), ClampedSum(now, at.lease.duration),
                          at.facts.Of(node).presence.start.shown};
  next.ahead_since = AheadSince(at, node);
  const model::QueryRunner* record = RecordOf(at, node);
  const bool is_covered = record != nullptr && !record->is_unsafe &&
                          record->ahead_since == next.ahead_since &&
                          record->granted_until <= next.granted_until &&
                          record->granted_until > ClampedSum(now, at.lease.duration / 2);
  Requests& its = nodes_[node];
  its.may_be_running = true;
  its.granted_at = at.now;
  its.granted_wall = at.wall_now;
  return is_covered ? std::nullopt : std::optional(next);
}

const model::QueryRunner* QuerierRoster::RecordOf(const QuerierSituation& at, NodeId node) const {
  const model::QueryRunner* record = at.lease.FindRunner(node);
  if (record == nullptr) return nullptr;
  const Instant granted_by =
      Of(node).granted_at.value_or(std::min(leads_since_, at.InstantOf(record->granted_until)));
  const supervisor::Certainty restart =
      at.facts.Of(node).presence.RestartSince(granted_by, record->started);
  return restart == supervisor::Certainty::kProved ? nullptr : record;
}

std::optional<model::QueryRunner> QuerierRoster::FinalRecordOf(const QuerierSituation& at,
                                                               NodeId node) const {
  const model::QueryRunner* record = RecordOf(at, node);
  const std::int64_t ahead_since = AheadSince(at, node);
  if (record == nullptr || (!WasGranted(node) && ahead_since == 0)) return std::nullopt;
  const std::int64_t granted_until =
      WasGranted(node) ? Of(node).granted_wall.unix_nanos : record->granted_until;
  model::QueryRunner last{node, LastRunOf(at, node), granted_until, record->started};
  last.ahead_since = ahead_since;
  return last;
}

std::int64_t QuerierRoster::AheadSince(const QuerierSituation& at, NodeId node) const {
  const model::QueryRunner* record = RecordOf(at, node);
  if (record != nullptr && record->ahead_since != 0) return record->ahead_since;
  return at.facts.Of(node).is_ahead ? at.wall_now.unix_nanos : 0;
}

std::optional<WallTime> QuerierRoster::RememberedRun(const QuerierSituation& at,
                                                     NodeId node) const {
  if (RecordOf(at, node) == nullptr) return std::nullopt;
  return WallTime{LastRunOf(at, node)};
}

std::optional<Instant> QuerierRoster::LastRequest(const QuerierSituation& at, NodeId node) const {
  const std::optional<Instant> asked_at = Of(node).asked_at;
  return asked_at >= at.facts.Of(node).presence.returned_at ? asked_at : std::nullopt;
}

bool QuerierRoster::IsExpected(const QuerierSituation& at, NodeId node, Duration patience) const {
  const Requests its = Of(node);
  std::optional<Duration> pace = its.pace;
  if (!pace) {
    for (const auto& [id, other] : nodes_) pace = std::max(pace, other.pace);
  }
  const Instant since =
      std::max(its.expected_since.value_or(nodes_.empty() ? leads_since_ : at.now),
               at.facts.Of(node).presence.returned_at.value_or(Instant::min()));
  const Duration due = 2 * pace.value_or(Duration(at.lease.duration / 2)) + kLeaseRequestSlack;
  return at.now - since <= std::max(patience, due);
}

bool QuerierRoster::HasJustReturned(const QuerierSituation& at, NodeId node) const {
  return at.facts.Of(node).state == QuerierState::kDown &&
         Of(node).asks_while_down_since > at.now - kReturnNoticedWithin;
}

}  // namespace almanac::server
