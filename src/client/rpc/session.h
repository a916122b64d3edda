// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// This client's side of exactly-once: ids for commands, and which of them are still unanswered
// (contracts 10).
//
// Layer: client.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <set>

#include "almanac/error.h"
#include "base/clock.h"
#include "base/os/waiting.h"
#include "base/random.h"
#include "model/entry_context.h"

namespace almanac::client {

/// Until when a command with `id` that is first sent at `now` may be sent again. Sequence 1 ends
/// earlier: once the servers may have dropped a session, they take a copy of it for a new client's
/// and execute it a second time.
[[nodiscard]] Deadline SendUntil(const model::CommandId& id, Instant now, Deadline deadline);
/// The same limit by the wall clock: while this machine is suspended, Instants stand still, and the
/// servers' time doesn't. Empty: none.
[[nodiscard]] std::optional<WallTime> RepeatableUntil(const model::CommandId& id, WallTime now);

/// Hands out command ids. Thread-safe.
///
/// The servers keep 64 outcomes of a client, from its lowest unanswered sequence on, so no id is
/// handed out further than that. Until the first sequence of a session is answered there is no
/// other: the servers would take a later one for that of a session that they have dropped.
class Session {
 public:
  /// `random` outlives the session; it is used under a lock.
  explicit Session(Random& random);

  struct Ticket {
    model::CommandId id;
    std::uint64_t epoch = 0;  ///< Which session of this client.
  };

  /// Waits for a free id. kTimeout at the deadline, kClosed.
  [[nodiscard]] Expected<Ticket> Begin(Deadline deadline);
  /// The outcome is known: the servers may forget it.
  void Finish(const Ticket& ticket);
  /// The command is not sent again, and its outcome stays unknown, or it was never sent.
  void GiveUp(const Ticket& ticket);
  /// The servers don't know this session: the next id starts another one.
  void Expire(const Ticket& ticket);
  /// Those who wait, and all who come, get kClosed.
  void Close();

 private:
  void RenewLocked();
  [[nodiscard]] bool HasRoomLocked() const;
  void Answered(const Ticket& ticket, bool is_known);

  Random& random_;
  std::mutex mutex_;
  Condition changed_;
  // All guarded by mutex_.
  std::uint64_t epoch_ = 0;
  model::CommandId next_;        ///< Without acked_below.
  bool is_established_ = false;  ///< Sequence 1 was answered.
  std::set<std::uint64_t> unanswered_;
  bool is_closed_ = false;
};

}  // namespace almanac::client
