// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Replication as the rest of the system asks for it. tests/contract says what each promise means.
//
// Layer: consensus. No engine type crosses this seam.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "base/error.h"
#include "consensus/types.h"

namespace almanac::consensus {

/// Where a proposal was ordered.
struct Ordered {
  LogIndex index;
  Term term;
};

using ProposeDone = std::function<void(Result<Ordered>)>;
using StatusDone = std::function<void(Status)>;

/// Thread-safe: every call posts to the raft loop and returns; every callback runs exactly once, on
/// the raft loop.
///
/// Errors by family: kNotLeader, kUnavailable, kExhausted and kClosed certainly did not happen;
/// kUnknownOutcome may have (leadership was lost, or the member stopped, while the proposal
/// waited).
class Consensus {
 public:
  virtual ~Consensus() = default;

  /// Orders `payload`, which is not empty (kInvalid), as one log entry (contracts 2). On success
  /// `done` runs right after the state machine has applied it. Everything waiting is proposed
  /// as one batch. No deadline here: the caller has one.
  virtual void Propose(std::string payload, ProposeDone done) = 0;

  /// Completes once this member leads, has proved so to a quorum after the call, and has applied
  /// all that was committed then: a read of the state in `done` is linearizable. kNotLeader on the
  /// others.
  virtual void ReadBarrier(StatusDone done) = 0;

  /// Membership changes, on the leader, one at a time (kPrecondition while another is under way).
  /// `done` runs when the change has been applied here; for RemoveMember only once this leader and
  /// a quorum of the new configuration know durably that the member is out (engine trap 4), so that
  /// it may wipe itself. Removing the leader itself is refused with kPrecondition: hand leadership
  /// over first.
  virtual void AddLearner(RaftId id, StatusDone done) = 0;
  virtual void Promote(RaftId id, StatusDone done) = 0;
  virtual void RemoveMember(RaftId id, StatusDone done) = 0;

  /// Hands leadership to `target`, or to the most advanced voter if it is 0. `done` is ok when
  /// another leads; kTimeout when an election timeout passed without.
  virtual void TransferLeadership(RaftId target, StatusDone done) = 0;

  /// Where peers listen. Replaces the whole table; connections to unchanged peers stay.
  virtual void SetPeerAddresses(std::map<RaftId, std::string> addresses) = 0;

  /// Names the members that a transfer without a target chooses last. Voting is not affected.
  virtual void SetTieBreakers(const std::set<RaftId>& /*members*/) {}

  /// May be stale.
  [[nodiscard]] virtual Leadership leadership() const = 0;
  /// A consistent view, no older than the last pass of the raft loop.
  [[nodiscard]] virtual MemberStatus status() const = 0;
};

}  // namespace almanac::consensus
