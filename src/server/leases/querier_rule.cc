// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/leases/querier_rule.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/numbers.h"

namespace almanac::server {
namespace {

using StepKind = QuerierStep::Kind;

/// By default, a data node asks for the lease every second, so every idle node asks within this
/// time.
constexpr std::chrono::seconds kLeaseRequestRound{2};

bool IsDownOrReturning(const QuerierNode& node) { return node.state >= QuerierState::kReturning; }

}  // namespace

QuerierStep QuerierRule::Ask(const QuerierSituation& at, NodeId asker) {
  asked_at_[asker] = at.now;
  NoteAbsences(at.facts);
  if (!last_run_) {
    // Under an earlier leader, the last renewal is the last known run.
    const std::int64_t renewed = std::clamp<std::int64_t>(
        ClampedSum(at.lease.expires_wall, -at.lease.duration), 0, at.wall_now.unix_nanos);
    last_run_ = {at.now - Duration(at.wall_now.unix_nanos - renewed), WallTime{renewed}};
  }
  return asker == at.lease.owner ? AnswerHolder(at) : AnswerOtherNode(at, asker);
}

void QuerierRule::NoteAbsences(const QuerierFacts& facts) {
  for (const auto& [id, node] : facts.nodes) {
    if (node.is_in_maintenance) absent_.insert(id);
    if (!node.is_ready()) continue;
    absent_.erase(id);
    overdue_.erase(id);
  }
}

void QuerierRule::NoteRun(const QuerierSituation& at, NodeId node) {
  ran_at_[node] = at.now;
  last_run_ = {at.now, at.wall_now};
}

QuerierStep QuerierRule::AnswerOtherNode(const QuerierSituation& at, NodeId asker) {
  const QuerierNode node = at.facts.Of(asker);
  const bool replaces =
      IsDownOrReturning(at.facts.Of(at.lease.owner)) && node.state == QuerierState::kSound;
  if (at.is_held && !replaces) return {StepKind::kRefuse};
  // A better node will ask again within a moment.
  if (Successor(at, kLeaseRequestRound).value_or(asker) != asker) return {StepKind::kRefuse};
  const WallTime idle_since = last_run_ ? last_run_->wall : WallTime();
  handover_.reset();
  pause_.reset();
  is_catching_up_ = false;
  NoteRun(at, asker);
  return {StepKind::kPass, asker, idle_since};
}

QuerierStep QuerierRule::AnswerHolder(const QuerierSituation& at) {
  const NodeId holder = at.lease.owner;
  const QuerierNode node = at.facts.Of(holder);
  is_catching_up_ = false;
  // The census has not seen the holder return yet. The gap in its runs is recorded once the census
  // sees the return.
  if (node.state == QuerierState::kDown) return {StepKind::kAcquire};
  // Cluster time stands still while all servers are down, so only the wall clock shows that gap.
  const bool has_lapsed = !at.is_held || at.wall_now.unix_nanos >= at.lease.expires_wall;
  const Instant known_at = std::max(last_run_->at, handover_ ? handover_->since : Instant::min());
  if (node.returned_at > known_at || (has_lapsed && !HasRunSinceStart(at.facts, holder))) {
    const WallTime idle_since = last_run_->wall;
    NoteRun(at, holder);
    return {StepKind::kPass, holder, idle_since};
  }
  std::set<NodeId> hazards = FindHazardousNodes(at);
  if (node.is_in_maintenance || (handover_ && !handover_->has_predecessor_run)) {
    // The holder may stop soon, and the intervals that a pause has postponed would then be lost.
    std::erase_if(hazards,
                  [&](NodeId id) { return at.facts.Of(id).state != QuerierState::kReturning; });
  }
  if (MustPause(at, std::move(hazards))) return {StepKind::kPause};
  if (const std::optional<QuerierStep> pass = HandOver(at)) return *pass;
  NoteRun(at, holder);
  return {StepKind::kAcquire};
}

// Returns nothing if the holder may run.
std::optional<QuerierStep> QuerierRule::HandOver(const QuerierSituation& at) {
  const NodeId holder = at.lease.owner;
  if (handover_ && holder == handover_->to) {
    if (!std::exchange(handover_->has_successor_run, true)) return std::nullopt;
    const NodeId from = handover_->from;
    if (!handover_->has_predecessor_run && !IsDownOrReturning(at.facts.Of(from))) {
      return QuerierStep{StepKind::kPass, from};
    }
  } else if (handover_ && holder == handover_->from && handover_->has_successor_run) {
    if (!std::exchange(handover_->has_predecessor_run, true)) return std::nullopt;
    if (!IsDownOrReturning(at.facts.Of(handover_->to))) {
      return QuerierStep{StepKind::kPass, handover_->to};
    }
  }
  handover_.reset();
  if (!at.facts.Of(holder).is_in_maintenance) return std::nullopt;
  const std::optional<NodeId> successor = Successor(at, Duration(at.lease.duration));
  if (!successor) return std::nullopt;
  handover_ = {holder, *successor, at.now};
  return QuerierStep{StepKind::kPass, *successor};
}

bool QuerierRule::MustPause(const QuerierSituation& at, std::set<NodeId> awaited) {
  if (pause_ && at.now - pause_->since >= kQuerierPauseMax) {
    overdue_.merge(awaited);
    awaited.clear();
  }
  // Between the maintenance of two nodes the holder gets one run, if it can read both of them.
  const bool is_between = pause_ && !std::ranges::includes(awaited, pause_->awaited) &&
                          std::ranges::all_of(awaited, [&](NodeId id) {
                            return at.facts.Of(id).state == QuerierState::kSound;
                          });
  if (awaited.empty() || is_between) {
    is_catching_up_ = std::exchange(pause_, std::nullopt).has_value();
    return false;
  }
  pause_ = {pause_ ? pause_->since : at.now, std::move(awaited)};
  return true;
}

std::set<NodeId> QuerierRule::FindHazardousNodes(const QuerierSituation& at) const {
  std::set<NodeId> hazards;
  for (const auto& [id, node] : at.facts.nodes) {
    const bool is_returning = node.state == QuerierState::kReturning;
    const bool may_return = node.is_in_maintenance || (absent_.contains(id) && !node.is_ready());
    const bool is_hazard =
        id == at.lease.owner ? is_returning
                             : (is_returning || may_return) && at.facts.MayRead(at.lease.owner, id);
    if (is_hazard && !overdue_.contains(id)) hazards.insert(id);
  }
  return hazards;
}

bool QuerierRule::HasRunSinceStart(const QuerierFacts& facts, NodeId node) const {
  const auto ran = ran_at_.find(node);
  return ran != ran_at_.end() && !(facts.Of(node).returned_at > ran->second);
}

std::optional<NodeId> QuerierRule::Successor(const QuerierSituation& at, Duration window) const {
  // Prefer an owner of the shards, because it needs no pause when another node stops. Next, prefer
  // the node that recomputes least: a former holder recomputes everything since its last run, even
  // intervals whose points have partly expired.
  using Rank = std::tuple<std::size_t, Duration, Duration, NodeId>;
  std::optional<Rank> best;
  for (const auto& [id, asked_at] : asked_at_) {
    if (id == at.lease.owner || at.now - asked_at > window || !at.facts.Of(id).is_ready()) continue;
    const Duration recomputed =
        HasRunSinceStart(at.facts, id) ? at.now - ran_at_.at(id) : Duration();
    const Rank rank{at.facts.CountLacking(id), recomputed, at.now - asked_at, id};
    best = std::min(best.value_or(rank), rank);
  }
  return best ? std::optional(std::get<NodeId>(*best)) : std::nullopt;
}

QuerierStop QuerierRule::CheckStop(const QuerierSituation& at, NodeId node) const {
  const NodeId holder = at.lease.owner;
  if (!at.is_held || at.facts.Of(holder).state == QuerierState::kDown ||
      at.facts.Of(node).state == QuerierState::kDown) {
    return QuerierStop::kHarmless;
  }
  if (holder == node) {
    const bool may_find_one = at.now - leads_since_ <= kLeaseRequestRound;
    return may_find_one || Successor(at, Duration(at.lease.duration)) ? QuerierStop::kHandingOver
                                                                      : QuerierStop::kNoSuccessor;
  }
  if (handover_ && handover_->from == node && !handover_->has_predecessor_run) {
    return QuerierStop::kHandingOver;
  }
  const std::set<NodeId> hazards = FindHazardousNodes(at);
  const bool is_settled = pause_ ? pause_->awaited == hazards : !hazards.contains(node);
  // A holder in maintenance pauses only for a node that is returning.
  const bool will_settle = !at.facts.Of(holder).is_in_maintenance;
  return is_catching_up_ || (!is_settled && will_settle) ? QuerierStop::kRunning
                                                         : QuerierStop::kHarmless;
}

}  // namespace almanac::server
