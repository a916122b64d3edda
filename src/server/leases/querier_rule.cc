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

bool IsDownOrReturning(const QuerierNode& node) { return node.state >= QuerierState::kReturning; }

/// Negative while the lease is held. Cluster time stands still while all servers are down, so only
/// the wall clock shows that time.
Duration TimeSinceExpiry(const QuerierSituation& at) {
  return Duration(std::max(ClampedSum(at.cluster_time, -at.lease.expires_at),
                           ClampedSum(at.wall_now.unix_nanos, -at.lease.expires_wall)));
}

}  // namespace

QuerierStep QuerierRule::Ask(const QuerierSituation& at, NodeId asker) {
  roster_.NoteRequest(at, asker);
  const bool is_turn = turns_.NoteRequest(at, asker) && roster_.RecordOf(at, asker) != nullptr;
  if (is_turn) roster_.NoteRun(asker, turns_.LastGrant(at, asker));
  NoteAbsences(at.facts);
  if (!last_run_) ResumeHandover(at);
  last_run_ = LastRun(at);
  const model::QueryRunner* stored = at.lease.FindRunner(asker);
  const bool is_outdated = stored != nullptr && roster_.RecordOf(at, asker) == nullptr;
  QuerierStep step{StepKind::kRefuse};
  if (is_turn ? !IsUnsafe(at, asker) : !MayOverwrite(at, asker)) {
    step = asker == at.lease.owner ? AnswerHolder(at) : AnswerOtherNode(at, asker, is_turn);
  }
  if (step.to == asker) {
    turns_.NoteGrant(at, asker);
    step.excuses_expiry = is_turn;
  } else {
    turns_.NoteRefusal(asker);
  }
  for (model::QueryRunner& record : step.records) turns_.Describe(at, &record);
  if (is_outdated) step.forget = model::ForgetRunner{asker, stored->granted_until};
  return step;
}

// Another node's run since the holder's recorded one was the first half of a handover. A different
// successor would turn that node into a former holder.
void QuerierRule::ResumeHandover(const QuerierSituation& at) {
  const model::QueryRunner* holder = roster_.RecordOf(at, at.lease.owner);
  if (holder == nullptr || !at.facts.Of(holder->node).is_leaving()) return;
  for (const model::QueryRunner& other : at.lease.runners) {
    const QuerierNode node = at.facts.Of(other.node);
    if (other.granted_until >= holder->last_run && node.is_ready() && !node.is_draining &&
        roster_.RecordOf(at, other.node) != nullptr) {
      handover_ = {holder->node, other.node, LastRun(at).at, LastRun(at).wall, true};
    }
  }
}

void QuerierRule::NoteNoQueries(Instant now) {
  last_run_ = {now, WallTime()};
  roster_.NoteNoQueries(now);
}

void QuerierRule::NoteAbsences(const QuerierFacts& facts) {
  for (const auto& [id, node] : facts.nodes) {
    if (node.is_in_maintenance) absent_.insert(id);
    if (!node.is_ready()) continue;
    absent_.erase(id);
    overdue_.erase(id);
    if (!node.is_draining) recomputations_.erase(id);
  }
}

QuerierRule::Run QuerierRule::LastRun(const QuerierSituation& at) const {
  if (last_run_) return *last_run_;
  // The run was under an earlier leader. Without a record, the last renewal is the best estimate.
  const model::QueryRunner* record = at.lease.FindRunner(at.lease.owner);
  const std::int64_t renewed = ClampedSum(at.lease.expires_wall, -at.lease.duration);
  const std::int64_t time = record == nullptr ? renewed : record->last_run;
  return {at.InstantOf(time), WallTime{std::clamp<std::int64_t>(time, 0, at.wall_now.unix_nanos)}};
}

Instant QuerierRule::HolderActiveAt(const QuerierSituation& at) const {
  return std::max(LastRun(at).at, handover_ ? handover_->since : Instant::min());
}

bool QuerierRule::MayOverwrite(const QuerierSituation& at, NodeId node) const {
  const model::QueryRunner* record = roster_.RecordOf(at, node);
  if (record == nullptr) return false;
  const bool is_active =
      node == at.lease.owner || (handover_ && (node == handover_->from || node == handover_->to));
  const QuerierNode seen = at.facts.Of(node);
  return record->is_unsafe || (!is_active && (seen.lacks_sources || seen.has_expiring_sources));
}

bool QuerierRule::IsUnsafe(const QuerierSituation& at, NodeId node) const {
  if (!MayOverwrite(at, node)) return false;
  const model::QueryRunner* record = at.lease.FindRunner(node);
  const bool has_lost_sources = record->is_unsafe && record->expired_until == 0;
  return has_lost_sources || at.facts.Of(node).lacks_sources || !turns_.IsRegular(at, node);
}

bool QuerierRule::IsBetweenRuns(const QuerierSituation& at, NodeId node) const {
  return roster_.RecordOf(at, node) != nullptr && !at.facts.Of(node).is_absent() &&
         turns_.IsRegular(at, node) && !IsUnsafe(at, node);
}

bool QuerierRule::MustYield(const QuerierSituation& at) const {
  const bool is_ahead = roster_.AheadSince(at, at.lease.owner) != 0;
  const QuerierNode holder = at.facts.Of(at.lease.owner);
  const bool is_join_overdue =
      holder.reads_joining_copy && at.now - awaits_join_since_.value_or(at.now) >= kQuerierPauseMax;
  if (!is_ahead && !holder.is_damaged && !is_join_overdue) return false;
  const std::optional<NodeId> successor = Successor(at, {});
  if (!successor) return false;
  const QuerierNode next = at.facts.Of(*successor);
  const bool is_better = !next.is_damaged && (holder.is_damaged || !next.reads_joining_copy);
  return roster_.AheadSince(at, *successor) == 0 && (is_ahead || is_better) &&
         roster_.LastRequest(at, *successor);
}

bool QuerierRule::IsHolderGone(const QuerierSituation& at) const {
  const QuerierNode holder = at.facts.Of(at.lease.owner);
  const bool has_ended = holder.presence.HasEndedSince(HolderActiveAt(at));
  return (has_ended && IsDownOrReturning(holder)) || IsUnsafe(at, at.lease.owner) || MustYield(at);
}

bool QuerierRule::IsHolderAwaited(const QuerierSituation& at) const {
  const NodeId id = at.lease.owner;
  const QuerierNode holder = at.facts.Of(id);
  if (!at.facts.nodes.contains(id) || holder.is_absent() ||
      holder.presence.RestartSince(HolderActiveAt(at)) == supervisor::Certainty::kProved) {
    return false;
  }
  return TimeSinceExpiry(at) < kLongRunMax &&
         (roster_.MayBeRunning(id) || roster_.IsExpected(at, id, {}));
}

bool QuerierRule::IsVacant(const QuerierSituation& at) const {
  return IsHolderGone(at) || (!at.is_held() && !IsHolderAwaited(at));
}

bool QuerierRule::MayHolderHaveRestarted(const QuerierSituation& at) const {
  const supervisor::Certainty restart =
      at.facts.Of(at.lease.owner).presence.RestartSince(HolderActiveAt(at));
  if (restart != supervisor::Certainty::kUnknown)
    return restart >= supervisor::Certainty::kSuspected;
  return TimeSinceExpiry(at) >= Duration() && !handover_ && !roster_.WasGranted(at.lease.owner);
}

QuerierStep QuerierRule::PassTo(const QuerierSituation& at, NodeId node) const {
  QuerierStep step{StepKind::kPass, node};
  const auto record = roster_.FinalRecordOf(at, at.lease.owner);
  if (record && record->node != node) step.records.push_back(*record);
  return step;
}

QuerierStep QuerierRule::Grant(const QuerierSituation& at, NodeId node, QuerierStep step) {
  if (const auto record = roster_.NoteGrant(at, node)) step.records.push_back(*record);
  last_run_ = {at.now, at.wall_now};
  awaits_join_since_.reset();
  step.to = node;
  return step;
}

QuerierStep QuerierRule::EndGap(const QuerierSituation& at, NodeId node) {
  const std::optional<WallTime> remembered = roster_.RememberedRun(at, node);
  const bool computes = remembered || at.facts.Resamples();
  if (computes && at.facts.Of(node).reads_joining_copy) return {StepKind::kRefuse};
  if (computes && MustPause(at, FindHazardousNodes(at, node, /*can_wait=*/false))) {
    return {StepKind::kRefuse};
  }
  QuerierStep step = PassTo(at, node);
  const bool is_interrupted = handover_ && !handover_->has_predecessor_run;
  step.idle_since = is_interrupted ? handover_->last_run : LastRun(at).wall;
  const model::QueryRunner* previous = at.lease.FindRunner(at.lease.owner);
  if (previous != nullptr && previous->ahead_since != 0) step.idle_since = {previous->ahead_since};
  if (remembered && node != at.lease.owner) {
    step.recomputes_since = at.facts.FirstResultAfter(*remembered);
  }
  handover_.reset();
  pause_.reset();
  is_catching_up_ = computes;
  return Grant(at, node, std::move(step));
}

QuerierStep QuerierRule::AnswerOtherNode(const QuerierSituation& at, NodeId asker, bool is_turn) {
  const bool is_sound = at.facts.Of(asker).state == QuerierState::kSound;
  if (is_turn && is_sound && !at.is_held()) {
    QuerierStep step = EndGap(at, asker);
    // The node continues from its own last run, so the history needs no event.
    step.idle_since = step.recomputes_since = WallTime();
    return step;
  }
  if (!IsVacant(at) || (at.is_held() && !is_sound)) return {StepKind::kRefuse};
  // A first run computes nothing, so it cannot replace the turn of another node.
  if (IsBetweenRuns(at, at.lease.owner) && turns_.WouldBlockATurn(at, asker)) {
    return {StepKind::kRefuse};
  }
  // A better node will ask within its pace.
  if (Successor(at, {}).value_or(asker) != asker) return {StepKind::kRefuse};
  return EndGap(at, asker);
}

QuerierStep QuerierRule::AnswerHolder(const QuerierSituation& at) {
  const NodeId holder = at.lease.owner;
  is_catching_up_ = false;
  if (MustYield(at)) return {StepKind::kRefuse};
  // The census will soon know whether the holder has restarted, and what it has missed.
  if (roster_.HasJustReturned(at, holder)) return {StepKind::kPause};
  // A holder that the leader cannot reach probably gets no writes either, as without its gateway.
  // If all nodes seem down, the leader's own network may be at fault.
  const auto is_down = [](const auto& each) { return each.second.state == QuerierState::kDown; };
  if (at.facts.Of(holder).state == QuerierState::kDown &&
      !std::ranges::all_of(at.facts.nodes, is_down)) {
    const bool is_awaited = at.now - HolderActiveAt(at) < kQuerierPauseMax;
    return {is_awaited ? StepKind::kPause : StepKind::kRefuse};
  }
  if (MayHolderHaveRestarted(at)) return EndGap(at, holder);
  // The intervals that a pause postpones are lost if the holder stops.
  const bool stops_soon =
      at.facts.Of(holder).is_in_maintenance || (handover_ && !handover_->has_predecessor_run);
  if (MustPause(at, FindHazardousNodes(at, holder, !stops_soon))) return {StepKind::kPause};
  if (at.facts.Of(holder).reads_joining_copy) {
    awaits_join_since_ = awaits_join_since_.value_or(at.now);
    return {StepKind::kPause};
  }
  if (std::optional<QuerierStep> step = HandOver(at)) return std::move(*step);
  return Grant(at, holder, {StepKind::kAcquire});
}

// Returns nothing if the holder may run.
std::optional<QuerierStep> QuerierRule::HandOver(const QuerierSituation& at) {
  const NodeId holder = at.lease.owner;
  const auto can_run = [&](NodeId node) {
    return at.facts.nodes.contains(node) && !IsDownOrReturning(at.facts.Of(node)) &&
           !MayOverwrite(at, node);
  };
  if (handover_ && holder == handover_->to) {
    if (!std::exchange(handover_->has_successor_run, true)) return std::nullopt;
    if (!handover_->has_predecessor_run) {
      return can_run(handover_->from) ? PassTo(at, handover_->from) : EndGap(at, holder);
    }
  } else if (handover_ && holder == handover_->from && handover_->has_successor_run) {
    if (!std::exchange(handover_->has_predecessor_run, true)) return std::nullopt;
    if (can_run(handover_->to)) return PassTo(at, handover_->to);
  }
  handover_.reset();
  if (!at.facts.Of(holder).is_leaving()) return std::nullopt;
  const std::optional<NodeId> successor = PlannedSuccessor(at);
  if (!successor || !roster_.LastRequest(at, *successor)) return std::nullopt;
  // That node would pause, and a holder that is only draining has time.
  if (at.facts.Of(*successor).reads_joining_copy && !at.facts.Of(holder).is_in_maintenance) {
    return std::nullopt;
  }
  QuerierStep step = PassTo(at, *successor);
  recomputations_.erase(holder);
  if (const std::optional<Recomputation> found = FindRecomputation(at, holder)) {
    recomputations_[holder] = *found;
    step.recomputes_since = found->since;
  }
  handover_ = {holder, *successor, at.now, LastRun(at).wall};
  return step;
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

std::set<NodeId> QuerierRule::FindHazardousNodes(const QuerierSituation& at, NodeId runner,
                                                 bool can_wait) const {
  const Duration lag = std::min(at.facts.Of(runner).clock_offset, Duration());
  const WallTime oldest = at.facts.OldestPointRead(
      roster_.RememberedRun(at, runner), {ClampedSum(at.wall_now.unix_nanos, lag.count())});
  std::set<NodeId> hazards;
  for (const auto& [id, node] : at.facts.nodes) {
    const bool has_all_sources =
        node.complete_since && node.complete_since->unix_nanos <= oldest.unix_nanos;
    const bool is_returning = (node.state == QuerierState::kReturning && !has_all_sources) ||
                              roster_.HasJustReturned(at, id);
    const bool may_return = node.is_in_maintenance || (absent_.contains(id) && !node.is_ready());
    const bool is_hazard =
        id == runner ? is_returning
                     : (is_returning || (can_wait && may_return)) && at.facts.MayRead(runner, id);
    if (is_hazard && !overdue_.contains(id)) hazards.insert(id);
  }
  return hazards;
}

std::optional<NodeId> QuerierRule::Successor(const QuerierSituation& at, Duration patience) const {
  // The successor of an interrupted handover has already noted the time, so it comes first.
  // A former holder is the last choice, because it would also recompute the results of points that
  // a user has deleted. An owner of the shards needs no pause when another node stops.
  using Rank = std::tuple<bool, bool, bool, bool, bool, bool, bool, std::size_t, std::int64_t,
                          Duration, NodeId>;
  std::optional<Rank> best;
  for (const auto& [id, node] : at.facts.nodes) {
    if (id == at.lease.owner || !node.is_ready() || MayOverwrite(at, id) ||
        !roster_.IsExpected(at, id, patience)) {
      continue;
    }
    const std::optional<WallTime> remembered = roster_.RememberedRun(at, id);
    const std::optional<Instant> asked_at = roster_.LastRequest(at, id);
    const Rank rank{roster_.AheadSince(at, id) != 0,
                    node.is_damaged,
                    node.reads_joining_copy,
                    node.is_draining,
                    !handover_ || handover_->to != id,
                    remembered.has_value(),
                    !asked_at,
                    at.facts.CountSetsWithout(id),
                    -remembered.value_or(WallTime()).unix_nanos,
                    at.now - asked_at.value_or(at.now),
                    id};
    best = std::min(best.value_or(rank), rank);
  }
  return best ? std::optional(std::get<NodeId>(*best)) : std::nullopt;
}

std::optional<NodeId> QuerierRule::PlannedSuccessor(const QuerierSituation& at) const {
  const std::optional<NodeId> best = Successor(at, Duration(at.lease.duration));
  // Such a node would compute nothing, and would yield the lease again.
  if (best && roster_.AheadSince(at, *best) != 0) return std::nullopt;
  // A draining or damaged node would hand the lease back.
  const bool is_pointless = best &&
                            (at.facts.Of(*best).is_draining || at.facts.Of(*best).is_damaged) &&
                            !at.facts.Of(at.lease.owner).is_in_maintenance;
  return is_pointless ? std::nullopt : best;
}

std::optional<Recomputation> QuerierRule::FindRecomputation(const QuerierSituation& at,
                                                            NodeId node) const {
  if (recomputations_.contains(node)) return recomputations_.at(node);
  const auto successor = node == at.lease.owner && !handover_ ? PlannedSuccessor(at) : std::nullopt;
  if (!successor) return std::nullopt;
  const std::optional<WallTime> remembered = roster_.RememberedRun(at, *successor);
  if (!remembered) return std::nullopt;
  return Recomputation{*successor, at.facts.FirstResultAfter(*remembered)};
}

UnsafeQueriers QuerierRule::FindUnsafe(const QuerierSituation& at) const {
  UnsafeQueriers found;
  bool can_continue = !IsVacant(at);
  if (const std::int64_t since = roster_.AheadSince(at, at.lease.owner);
      since != 0 && can_continue) {
    found.ahead = {at.lease.owner, at.facts.FirstResultAfter({since})};
  }
  for (const auto& [id, node] : at.facts.nodes) {
    if (node.state == QuerierState::kDown) continue;
    if (!IsUnsafe(at, id)) {
      can_continue = can_continue || roster_.IsExpected(at, id, {}) || IsBetweenRuns(at, id);
    } else if (node.state != QuerierState::kReturning) {  // That node may have restarted.
      found.nodes.push_back(id);
    }
  }
  if (!can_continue && !found.nodes.empty()) found.stopped_since = LastRun(at).wall;
  return found;
}

QuerierStop QuerierRule::CheckStop(const QuerierSituation& at, NodeId node) const {
  const NodeId holder = at.lease.owner;
  if (at.facts.Of(node).state == QuerierState::kDown) return QuerierStop::kHarmless;
  const bool has_no_runner = IsVacant(at) || at.facts.Of(holder).state == QuerierState::kDown;
  if (holder == node && !has_no_runner) {
    return handover_ || PlannedSuccessor(at) ? QuerierStop::kHandingOver
                                             : QuerierStop::kNoSuccessor;
  }
  if (handover_ && handover_->from == node && !handover_->has_predecessor_run &&
      !IsUnsafe(at, node) && roster_.IsExpected(at, node, Duration(at.lease.duration))) {
    return QuerierStop::kHandingOver;
  }
  const QuerierStop otherwise =
      IsBetweenRuns(at, node) ? QuerierStop::kBetweenRuns : QuerierStop::kHarmless;
  if (has_no_runner) return otherwise;
  const std::set<NodeId> hazards = FindHazardousNodes(at, holder, /*can_wait=*/true);
  const bool is_settled = pause_ ? pause_->awaited == hazards : !hazards.contains(node);
  // A holder in maintenance pauses only for a node that is returning.
  const bool will_settle = !at.facts.Of(holder).is_in_maintenance;
  return is_catching_up_ || (!is_settled && will_settle) ? QuerierStop::kRunning : otherwise;
}

WallTime QuerierRule::StartOfGap(const QuerierSituation& at, NodeId node) const {
  if (handover_ && handover_->from == node) return handover_->last_run;
  return IsBetweenRuns(at, node) ? turns_.LastGrant(at, node) : LastRun(at).wall;
}

bool QuerierRule::ExpectsRun(const QuerierSituation& at) const {
  return std::ranges::any_of(at.facts.nodes, [&](const auto& each) {
    return IsBetweenRuns(at, each.first) && turns_.PeriodOf(at, each.first);
  });
}

}  // namespace almanac::server
