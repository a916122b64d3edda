// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/exactly_once.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>
#include <utility>

#include "base/limits.h"
#include "base/planted.h"
#include "model/apply/rejections.h"

namespace almanac::model {
namespace {

/// Sessions that one entry drops at most because of their age.
constexpr int kExpiredPerEntry = 8;

/// Cluster time never runs back, so that no session was used after `cluster_time`.
bool IsUnusedFor(std::chrono::nanoseconds span, const ClientSession& session,
                 std::int64_t cluster_time) {
  const std::uint64_t idle =
      static_cast<std::uint64_t>(cluster_time) - static_cast<std::uint64_t>(session.last_used);
  return idle >= static_cast<std::uint64_t>(span.count());
}

bool IsExpired(const ClientSession& session, std::int64_t cluster_time) {
  return IsUnusedFor(limits::kClientIdleMax, session, cluster_time);
}

/// Null also for one that only waits to be dropped.
const ClientSession* FindLive(const ClientSessions& sessions, const ClientId& client,
                              std::int64_t cluster_time) {
  const ClientSession* session = sessions.Find(client);
  return session != nullptr && !IsExpired(*session, cluster_time) ? session : nullptr;
}

void Forget(ClientSession& session, std::uint64_t below) {
  session.forgotten_below = std::max(session.forgotten_below, below);
  std::erase_if(session.outcomes, [&](const RecordedOutcome& recorded) {
    return recorded.sequence < session.forgotten_below;
  });
}

/// Where the outcome of `sequence` is or belongs.
template <typename Outcomes>
auto PlaceOf(Outcomes& outcomes, std::uint64_t sequence) {
  return std::ranges::lower_bound(outcomes, sequence, {}, &RecordedOutcome::sequence);
}

Recalled Expired(MetaIndex current) { return {current, Rejected(text::kSessionExpired)}; }

/// A copy for the table. Errors name what the command named, at any length.
Outcome Shortened(Outcome outcome) {
  if (outcome.error.size() > limits::kOutcomeErrorBytesMax) {
    outcome.error.resize(limits::kOutcomeErrorBytesMax);
    outcome.error.shrink_to_fit();
  }
  return outcome;
}

/// How many of the client's outcomes stay beside the one of `id`.
std::size_t OutcomesKept(const ClientSession& session, const CommandId& id) {
  const std::uint64_t below =
      std::max(session.forgotten_below, std::min(id.acked_below, id.sequence));
  const auto kept =
      static_cast<std::size_t>(session.outcomes.end() - PlaceOf(session.outcomes, below));
  return std::min(kept, limits::kOutcomesPerClientMax - 1);
}

/// Whether the outcome of `id` can be remembered. One more client and one more outcome is the most
/// that a command brings, and each client has an outcome, so that one that goes makes room enough.
bool HasRoom(const ClientSessions& sessions, const CommandId& id, std::int64_t cluster_time) {
  const ClientSession* present = sessions.Find(id.client);
  const ClientSession* known = FindLive(sessions, id.client, cluster_time);
  const std::size_t clients = sessions.size() + (present != nullptr ? 0 : 1);
  const std::size_t outcomes = sessions.outcome_count() + 1 +
                               (known != nullptr ? OutcomesKept(*known, id) : 0) -
                               (present != nullptr ? present->outcomes.size() : 0);
  if (clients <= limits::kClientsMax && outcomes <= limits::kOutcomesMax) return true;
  const ClientSession* oldest = sessions.LeastRecentlyUsedBut(id.client);
  return oldest != nullptr && IsUnusedFor(limits::kClientKeptMin, *oldest, cluster_time);
}

void KeepToTheLimits(ClientSessions& sessions) {
  while (sessions.size() > limits::kClientsMax || sessions.outcome_count() > limits::kOutcomesMax) {
    const ClientId oldest = sessions.LeastRecentlyUsed()->client;
    sessions.Erase(oldest);
  }
}

std::optional<Recalled> UnlessThereIsRoom(const ClientSessions& sessions, const CommandId& id,
                                          std::int64_t cluster_time, MetaIndex current) {
  if (HasRoom(sessions, id, cluster_time)) return std::nullopt;
  return Recalled{current, Rejected(text::kTooManySessions)};
}

}  // namespace

void ExpireSessions(ClientSessions& sessions, std::int64_t cluster_time) {
  for (int i = 0; i < kExpiredPerEntry; ++i) {
    const ClientSession* oldest = sessions.LeastRecentlyUsed();
    if (oldest == nullptr || !IsExpired(*oldest, cluster_time)) return;
    const ClientId client = oldest->client;
    sessions.Erase(client);
  }
}

std::optional<Recalled> Recall(ClientSessions& sessions, const CommandId& id,
                               std::int64_t cluster_time, MetaIndex current) {
  if (PLANTED(CommandIdForgotten)) return std::nullopt;
  const ClientSession* known = FindLive(sessions, id.client, cluster_time);
  if (known == nullptr) {
    if (id.sequence != 1) return Expired(current);
    return UnlessThereIsRoom(sessions, id, cluster_time, current);
  }
  const auto recorded = PlaceOf(known->outcomes, id.sequence);
  const bool is_known = recorded != known->outcomes.end() && recorded->sequence == id.sequence;
  if (!is_known && id.sequence >= known->forgotten_below) {
    return UnlessThereIsRoom(sessions, id, cluster_time, current);
  }
  Recalled answer = is_known ? Recalled{recorded->index, recorded->outcome} : Expired(current);
  ClientSession used = *known;
  used.last_used = cluster_time;
  // Never beyond the command itself, whatever the id claims: a session has an outcome always.
  if (is_known) Forget(used, std::min(id.acked_below, id.sequence));
  sessions.Put(std::move(used));
  return answer;
}

void Remember(ClientSessions& sessions, const CommandId& id, std::int64_t cluster_time,
              MetaIndex index, const Outcome& outcome) {
  const ClientSession* known = FindLive(sessions, id.client, cluster_time);
  ClientSession used = known != nullptr ? *known : ClientSession{id.client, 0, 0, {}};
  used.last_used = cluster_time;
  Forget(used, std::min(id.acked_below, id.sequence));
  used.outcomes.insert(PlaceOf(used.outcomes, id.sequence),
                       RecordedOutcome{id.sequence, index, Shortened(outcome)});
  if (used.outcomes.size() > limits::kOutcomesPerClientMax) {
    Forget(used, used.outcomes.front().sequence + 1);
  }
  sessions.Put(std::move(used));
  KeepToTheLimits(sessions);
}

}  // namespace almanac::model
