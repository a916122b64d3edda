// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/membership_actions.h"

#include <utility>

#include "base/os/await.h"
#include "server/membership/waiting.h"
#include "store/execute_and_wait.h"

namespace almanac::server {

std::unique_lock<WaitableMutex> MembershipActions::Take(WaitableMutex& mutex,
                                                        Duration patience) const {
  std::unique_lock lock(mutex, std::defer_lock);
  static_cast<void>(
      PollUntil(clock_, clock_.Now() + patience, kPollInterval, [&] { return lock.try_lock(); }));
  return lock;
}

MembershipSequence MembershipActions::TakeSequence(Duration patience) {
  auto changes = Take(sequence_, patience);
  if (!changes.owns_lock()) return {};
  auto moves = Take(moves_, patience);
  if (!moves.owns_lock()) return {};
  return {std::move(changes), std::move(moves)};
}

std::unique_lock<WaitableMutex> MembershipActions::TakeMoves(Duration patience) {
  return Take(moves_, patience);
}

Result<store::Executed> MembershipActions::Execute(const model::Command& command,
                                                   const model::Origin& origin) {
  return store::ExecuteAndWait(store_, clock_, command, origin);
}

Status MembershipActions::ReadBarrier() { return store::AwaitBarrier(store_, clock_); }

Status MembershipActions::AddLearner(RaftId id) {
  return Change(&consensus::Consensus::AddLearner, id, "add as a learner");
}

Status MembershipActions::Promote(RaftId id) {
  return Change(&consensus::Consensus::Promote, id, "promote to a voter");
}

Status MembershipActions::RemoveMember(RaftId id) {
  return Change(&consensus::Consensus::RemoveMember, id, "remove from the cluster");
}

Status MembershipActions::TakeOut(RaftId id) {
  if (Status out = RemoveMember(id); !out) return out;
  const auto forgotten = Execute(model::ForgetMember{id});
  return forgotten ? Status{} : Status(std::unexpected(forgotten.error()));
}

Status MembershipActions::Change(Call change, RaftId id, std::string_view what) {
  const auto consensus = store_.consensus();
  if (consensus == nullptr) return Fail(ErrorCode::kUnavailable, "this node is not in a cluster");
  const auto one = Take(change_, kChangeTimeout);
  if (!one.owns_lock()) {
    return Fail(ErrorCode::kUnavailable, "another membership change is in progress; try again");
  }
  Status changed =
      Await<void>([&](consensus::StatusDone done) { ((*consensus).*change)(id, std::move(done)); },
                  clock_.Now() + kChangeTimeout, what);
  // This leader is handing over, or has not applied its predecessor's change yet.
  if (!changed && changed.error().code == ErrorCode::kUnavailable) {
    changed.error().code = ErrorCode::kNotLeader;
  }
  return changed;
}

}  // namespace almanac::server
