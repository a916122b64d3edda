// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Questions that any member may answer, to one member after the other, when some may hang.
//
// Layer: server/membership.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "server/membership/peer/peer_api.h"

namespace almanac::server {

/// HTTP addresses of everybody else among `members`: the leader (empty: none is known) first, then
/// the others, beginning with another one for each `turn`.
[[nodiscard]] std::vector<std::string> WhomToAsk(const std::vector<MemberAddress>& members,
                                                 const std::string& self, const std::string& leader,
                                                 std::size_t turn);

/// Appends those of `more` that aren't there yet, but for `self`.
void AddOthers(std::vector<std::string>& list, const std::vector<std::string>& more,
               const std::string& self);

/// Calls `ask` with each address until it returns true: it has what it wants to know. Each gets an
/// equal share of the time that is left until `deadline`, so that one who hangs leaves time for the
/// others. Blocks.
void AskInTurn(const Clock& clock, Deadline deadline, const std::vector<std::string>& addresses,
               const std::function<bool(const std::string& address, Deadline until)>& ask);

}  // namespace almanac::server
