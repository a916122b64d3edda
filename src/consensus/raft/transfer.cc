// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Handing leadership over.
//
// Layer: consensus/raft.
#include "consensus/raft/transfer.h"

#include <string>
#include <utility>
#include <vector>

#include "consensus/raft/engine_handle.h"
#include "consensus/raft/raft_core.h"

namespace almanac::consensus::raft {
namespace {

/// The voter that is most advanced, a live one before a dead one; 0 if there is no other.
RaftId MostAdvanced(RaftId self, const std::vector<PeerProgress>& peers) {
  const PeerProgress* best = nullptr;
  for (const PeerProgress& peer : peers) {
    if (peer.id == self || peer.is_learner) continue;
    if (best == nullptr || IsBetterSuccessor(peer, *best)) best = &peer;
  }
  return best == nullptr ? RaftId() : best->id;
}

}  // namespace

void LeadershipTransfer::Start(RaftId target, EngineHandle& engine, StatusDone done) {
  if (!engine.IsLeader()) {
    done(almanac::Fail(ErrorCode::kNotLeader, "this member is not the leader"));
    return;
  }
  if (pending_) {
    done(almanac::Fail(ErrorCode::kPrecondition, "a leadership transfer is already in progress"));
    return;
  }
  if (target == self_) {
    done(almanac::Fail(ErrorCode::kInvalid, "this member is already the leader"));
    return;
  }
  if (target == RaftId()) target = MostAdvanced(self_, engine.Peers());
  if (target == RaftId()) {
    done(almanac::Fail(ErrorCode::kPrecondition, "there is no other voter"));
    return;
  }
  if (Status started = engine.Transfer(target); !started) {
    done(std::move(started));
    return;
  }
  pending_ = Pending{0, std::move(done)};
}

void LeadershipTransfer::OnLeadership(const Leadership& now) {
  if (pending_ && now.role != Role::kLeader && now.leader != RaftId() && now.leader != self_) {
    Complete({});
  }
}

void LeadershipTransfer::OnTick() {
  if (!pending_ || ++pending_->ticks <= kElectionTicks) return;
  Complete(almanac::Fail(ErrorCode::kTimeout,
                         "no other member became the leader within an election timeout"));
}

void LeadershipTransfer::Fail(const Error& why) { Complete(std::unexpected(why)); }

void LeadershipTransfer::Complete(Status status) {
  const std::optional<Pending> finished = std::exchange(pending_, std::nullopt);
  if (finished) finished->done(std::move(status));
}

}  // namespace almanac::consensus::raft
