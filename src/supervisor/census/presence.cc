// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/presence.h"

#include <algorithm>
#include <utility>

#include "base/numbers.h"

namespace almanac::supervisor {

Certainty Presence::AbsenceSince(Instant time) const {
  if (has_left || returned_at > time)
    return HasEndedSince(time) ? Certainty::kProved : Certainty::kSuspected;
  return is_checked ? Certainty::kRuledOut : Certainty::kUnknown;
}

Certainty Presence::RestartSince(Instant time, std::int64_t shown_then) const {
  // The start time of a process never changes, whereas a step of a clock can move `start.after`.
  const bool is_same = start.shown != 0 && start.shown == shown_then;
  if (start.after > time && !is_same) return Certainty::kProved;
  if (start.shown_at > returned_at) return Certainty::kRuledOut;
  return returned_at > time ? Certainty::kSuspected : Certainty::kUnknown;
}

bool Presence::HasEndedSince(Instant time) const {
  return std::max(start.refused_at, start.after) > time;
}

bool PresenceTracker::IsNewStart(std::optional<std::uint64_t> gateway_start) const {
  return gateway_start && gateway_start_ && gateway_start != gateway_start_;
}

bool PresenceTracker::NeedsNewLink(std::optional<std::uint64_t> gateway_start) const {
  return (has_failed_ping_ || IsNewStart(gateway_start)) && !is_link_closed_;
}

void PresenceTracker::NoteLink(datanode::Incarnation present) {
  if (link_ != datanode::Incarnation() && present != link_)
    presence_.has_left = is_link_closed_ = true;
}

void PresenceTracker::NoteGatewayRequest(Instant now, std::uint64_t gateway_start,
                                         bool has_node_ended) {
  // The node may have started while this request was under way. But the gateway has sent it after
  // its previous one was answered.
  const Instant previous = std::exchange(requested_at_, now);
  if (has_node_ended && requested_start_ == gateway_start) NoteRefusal(previous);
  if (std::exchange(requested_start_, gateway_start) == gateway_start || !IsNewStart(gateway_start))
    return;
  new_start_at_ = now;
  presence_.has_left = true;
}

void PresenceTracker::NoteRefusal(Instant time) {
  presence_.start.refused_at = time;
  if (!has_statistics_) presence_.start = {.after = time, .refused_at = time};
}

void PresenceTracker::NoteAnswer(Instant asked_at, Instant now, datanode::Incarnation link,
                                 const datanode::Pong& pong) {
  if (has_failed_ping_ || IsNewStart(pong.gateway_start) || (is_detached_ && !pong.is_detached)) {
    presence_.returned_at = now;
  }
  has_failed_ping_ = false;
  is_detached_ = pong.is_detached;
  gateway_start_ = pong.gateway_start;
  client_port_ = pong.client_port;
  if (new_start_at_ <= asked_at || gateway_start_ == requested_start_) new_start_at_.reset();
  if (link != datanode::Incarnation() && link != link_) {
    (linked_at_ ? presence_.returned_at : linked_at_) = now;
    link_ = link;
    is_link_closed_ = false;
  }
  presence_.has_left = is_link_closed_ || new_start_at_;
  CountRestart(now);
}

void PresenceTracker::CountRestart(Instant running_at) {
  if (counted_at_ && presence_.RestartSince(*counted_at_) != Certainty::kProved) return;
  if (std::exchange(counted_at_, running_at)) ++presence_.restarts;
}

void PresenceTracker::NoteStartTime(Instant asked_at, const datanode::NodeStatistics& statistics) {
  ProcessStart& start = presence_.start;
  const bool is_hidden = statistics.handoff.state == datanode::HandoffQueues::State::kHidden;
  if (statistics.started && statistics.clock) {
    const std::int64_t shown = std::max<std::int64_t>(StartOf(statistics), 1);
    const Duration uptime(ClampedSum(statistics.clock->unix_nanos, -shown));
    // Only the first reading counts, because a later step of the node's clock changes its uptime.
    // The previous process was still running at `shown_at`.
    if (shown != start.shown) {
      start.after = std::max(asked_at - std::max(uptime, Duration()),
                             start.shown_at.value_or(Instant::min()));
    }
    start.shown = shown;
    start.shown_at = asked_at;
  } else if (is_hidden || (start.shown == 0 && presence_.returned_at > start.refused_at)) {
    start = {.after = std::max(start.after, start.refused_at), .refused_at = start.refused_at};
  }
}

bool PresenceTracker::NoteStatistics(Instant asked_at, const datanode::NodeStatistics& statistics,
                                     std::int64_t recorded_start) {
  const std::int64_t shown_before = presence_.start.shown;
  NoteStartTime(asked_at, statistics);
  if (!has_failed_ping_) CountRestart(std::max(asked_at, presence_.start.after.value_or(asked_at)));
  // A host that loses its power closes no link, and can be back before a ping has failed.
  if (linked_at_ && presence_.start.shown != shown_before &&
      presence_.start.after > std::max(linked_at_, presence_.returned_at)) {
    presence_.has_left = has_failed_ping_ = true;
  }
  if (!presence_.returned_at && presence_.start.after > member_since_) {
    // A follower reads no statistics, so a new leader can learn of a return that was long ago.
    presence_.returned_at = linked_at_ > presence_.start.after ? linked_at_ : asked_at;
  }
  if (linked_at_ && asked_at >= *linked_at_) presence_.is_checked = true;
  // The record can be updated before this server's first successful reading, so keep its value.
  if (!counters_ && recorded_start != 0) counters_ = Counters{recorded_start};
  if (!statistics.is_listed()) return false;
  const Counters now{StartOf(statistics), statistics.points_offered, statistics.queries};
  const Counters before = std::exchange(counters_, now).value_or(now);
  if (shown_before == 0 && before.started != 0 && now.started != before.started &&
      !(counted_at_ && presence_.start.after > counted_at_)) {
    presence_.restarts = std::max<std::uint64_t>(presence_.restarts, 1);
  }
  return now.started != before.started || now.points < before.points ||
         now.queries < before.queries;
}

}  // namespace almanac::supervisor
