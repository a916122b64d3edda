// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Leadership handed over at an operator's wish: before work on the machine that leads, for example.
//
// Layer: server/membership.
#pragma once

#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "server/membership/member.h"
#include "server/membership/peer/peer_api.h"
#include "store/store.h"

namespace almanac::server {

/// Borrowed for the call.
struct TransferEnvironment {
  const Member& member;
  store::Store& store;
  PeerApi& peers;
  const Clock& clock;
};

/// Lets the voter with this HTTP address lead; the one that is furthest where it is empty. Returns
/// whoever leads then, once that one serves; also where it led already. Blocks, some seconds at
/// most: for worker threads.
///
/// kNotLeader: ask the leader. kNotFound: nobody has that address. kPrecondition: that one can't
/// lead, and nothing has changed. kUnavailable: this node leads still. kUnknownOutcome: nobody is
/// known to serve now. kClosed: this node stops, which ends the wait.
[[nodiscard]] Result<MemberAddress> TransferLeadership(const TransferEnvironment& environment,
                                                       const std::string& http_address);

/// Whether the member with this HTTP address is a tie-breaker. Only the leader knows. Never blocks.
[[nodiscard]] bool IsTieBreaker(const store::Store& store, const std::string& http_address);

}  // namespace almanac::server
