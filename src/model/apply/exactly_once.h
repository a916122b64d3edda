// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which commands are executed and which are answered from memory (contracts 10).
//
// Layer: model. Inside of Apply(); nobody else includes it.
#pragma once

#include <cstdint>
#include <optional>

#include "base/strong_id.h"
#include "model/client_sessions.h"
#include "model/entry_context.h"
#include "model/outcome.h"

namespace almanac::model {

/// Drops some of the sessions that nobody has used for limits::kClientIdleMax: a few an entry, so
/// that none of them has to pay for all. Those that are still there count as dropped all the same.
void ExpireSessions(ClientSessions& sessions, std::int64_t cluster_time);

/// How a command is answered without executing it.
struct Recalled {
  MetaIndex index;
  Outcome outcome;
};

/// Before a command is executed; none: execute it. `current` is the Index as it stands. Counts as a
/// use of the session.
///
/// A known sequence has its first outcome. One that was forgotten, or that is above 1 and of a
/// client that isn't known, is rejected with text::kSessionExpired: nobody can say whether it was
/// executed. One for which only a client used within limits::kClientKeptMin could make room is
/// rejected with text::kTooManySessions; nothing is remembered of it, and no session used.
[[nodiscard]] std::optional<Recalled> Recall(ClientSessions& sessions, const CommandId& id,
                                             std::int64_t cluster_time, MetaIndex current);

/// After one was executed that Recall() let through. Keeps to the limits: of the client's outcomes
/// the lowest go first, of the clients the least recently used.
void Remember(ClientSessions& sessions, const CommandId& id, std::int64_t cluster_time,
              MetaIndex index, const Outcome& outcome);

}  // namespace almanac::model
