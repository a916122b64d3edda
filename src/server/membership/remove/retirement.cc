// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/remove/retirement.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "base/log.h"
#include "base/os/await.h"
#include "base/planted.h"
#include "server/membership/cluster_members.h"
#include "server/membership/peer/asking.h"

namespace almanac::server {
namespace {

/// A removal is finished before its target is called; an election may come in between.
constexpr std::chrono::seconds kConfirmTimeout{5};
constexpr std::chrono::milliseconds kAskAgainInterval{200};
/// Longer than an election takes.
constexpr std::chrono::seconds kLeaderlessBeforeAsking{2};
constexpr Duration kPauseMin = std::chrono::seconds(1);
constexpr Duration kPauseMax = std::chrono::seconds(30);
constexpr std::chrono::seconds kComplaintInterval{60};
/// A peer that starts refuses everybody until it knows who it is.
constexpr std::chrono::seconds kPassing{3};
/// What is not heard again for so long is over: longer than the pause between two connections.
constexpr std::chrono::seconds kOver{30};
/// No join waits for its node any longer: enlisting and adding it come before it catches up.
constexpr std::chrono::seconds kJoinIsOverAfter = 2 * limits::kCatchUpTimeout;

ReplicaIdentity WhoIs(const NodeIdentity& identity) { return {identity.group, identity.raft_id}; }

bool BelongsToAGroup(const NodeIdentity& identity) {
  return identity.state == NodeState::kMember || identity.state == NodeState::kJoining;
}

/// The leader answered: out, still a member, or superseded.
bool IsVerdict(const Status& answer) {
  return answer || answer.error().code == ErrorCode::kExists ||
         answer.error().code == ErrorCode::kNotFound;
}

/// A join was cut off, and a restart came after it: nothing of the group is here, nor anybody to
/// ask. A vote takes the state of a member, so nothing is lost with it.
bool KnowsNothing(const Member& member) {
  return member.identity().state == NodeState::kJoining && member.configuration().voters.empty() &&
         member.roster().KnownMembers().empty();
}

}  // namespace

Retirement::Retirement(const RetirementEnvironment& environment)
    : store_(environment.store),
      member_(environment.member),
      peers_(environment.peers),
      pool_(environment.pool),
      clock_(environment.clock),
      leader_seen_(clock_.Now()),
      pause_(kPauseMin) {}

Status Retirement::AwaitVerdict(const NodeIdentity& self) {
  const Deadline deadline = clock_.Now() + kConfirmTimeout;
  Status confirmed = Fail(ErrorCode::kExists, "still a member of the cluster");
  static_cast<void>(PollUntil(clock_, deadline, kAskAgainInterval, [&] {
    confirmed = Confirm(self, deadline);
    return IsVerdict(confirmed) || confirmed.error().code == ErrorCode::kClosed;
  }));
  return confirmed;
}

Status Retirement::Retire() {
  if (!member_.has_started()) return Fail(ErrorCode::kUnavailable, "this node is starting");
  const NodeIdentity self = member_.identity();
  if (self.state == NodeState::kNew) return {};
  if (self.state == NodeState::kRemoved) return member_.Retire(WhoIs(self));
  const Status confirmed = AwaitVerdict(self);
  if (confirmed) return member_.Retire(WhoIs(self));
  if (IsVerdict(confirmed)) return Fail(ErrorCode::kExists, confirmed.error().message);
  return Fail(ErrorCode::kExists, "still a member of the cluster; no leader confirmed a removal: " +
                                      confirmed.error().message);
}

Status Retirement::Enlist(const EnlistRequest& request) {
  Status enlisted = member_.Enlist(request);
  const NodeIdentity self = member_.identity();
  // An old request must not take a younger membership's place.
  const bool may_be_out = !enlisted && self.state == NodeState::kMember &&
                          self.group == request.group && self.raft_id < request.raft_id;
  if (!may_be_out || !member_.has_started()) return enlisted;
  const Status confirmed = AwaitVerdict(self);
  if (confirmed && member_.Retire(WhoIs(self))) return member_.Enlist(request);
  if (member_.standing() == Standing::kSuperseded) {
    return Fail(ErrorCode::kPrecondition, std::string(kSupersededText));
  }
  if (IsVerdict(confirmed) || member_.is_stopping()) return enlisted;
  // A member that has only moved is still on the leader's list, and must keep its votes.
  if (std::ranges::count(request.members, self.raft_id, &MemberAddress::id) > 0) return enlisted;
  return Fail(ErrorCode::kPrecondition,
              "this server was removed from the cluster, but keeps its old state, because none of "
              "the members that it knew can confirm the removal; stop it, empty its meta "
              "directory, start it, and add it again; do not run influxd-meta recover on it");
}

Status Retirement::Confirm(const NodeIdentity& self, Deadline deadline) {
  const auto configuration = member_.configuration();
  if (configuration.IsExactly(self.raft_id))
    return Fail(ErrorCode::kExists, "still a member of the cluster");
  Status answer = Fail(ErrorCode::kUnavailable, "no other member is known");
  std::vector<MemberAddress> others = member_.roster().KnownMembers();
  std::erase_if(others, [&](const MemberAddress& other) { return other.id == self.raft_id; });
  const MemberOptions& options = member_.options();
  auto addresses =
      WhomToAsk(others, options.http_address, member_.LeaderAddress().http, turn_.fetch_add(1));
  AddOthers(addresses, options.join, options.http_address);
  const bool has_voted = self.node_id != NodeId() || configuration.HasVoter(self.raft_id);
  const ConfirmRemovalRequest request{self.group, self.raft_id,
                                      has_voted ? options.http_address : ""};
  AskInTurn(clock_, deadline, addresses, [&](const std::string& other, Deadline until) {
    // Who is only in the join list may be anything by now, and say yes to anything.
    if (std::ranges::find(others, other, &MemberAddress::http) == others.end()) {
      const auto status = peers_.GetStatus(other, until);
      if (!status || status->node_type != "meta") return false;
    }
    answer = peers_.ConfirmRemoval(other, request, until);
    return IsVerdict(answer);
  });
  if (!answer && answer.error().code == ErrorCode::kNotFound) member_.MarkSuperseded(WhoIs(self));
  return answer;
}

void Retirement::OnRefused(RaftId peer, bool as_removed, const std::string& reason) {
  const RaftId self = member_.identity().raft_id;
  const Instant now = clock_.Now();
  {
    const std::lock_guard lock(mutex_);
    if (as_removed) refused_as_ = self;
    Complaint& complaint = complaints_[peer];
    if (complaint.reason != reason || now - complaint.last > kOver) {
      complaint = Complaint{reason, now + (as_removed ? Duration() : kPassing), now};
    }
    complaint.last = now;
    if (now < complaint.next_line) return;
    complaint.next_line = now + kComplaintInterval;
  }
  log::Warn("A peer refuses this node", {{"peer", peer.value()}, {"reason", reason}});
}

bool Retirement::HasSign(Instant now) {
  if (member_.standing() == Standing::kSuperseded) return false;
  const NodeIdentity self = member_.identity();
  const auto configuration = member_.configuration();
  const bool has_leader = member_.leadership().leader != RaftId();
  // Who can't vote never misses its leader, so what a learner takes for one does not count.
  const bool sees_leader = has_leader && configuration.HasVoter(self.raft_id);
  // A learner's first state holds it already, so this is true of one that joins as well.
  const bool is_out = !configuration.voters.empty() && !configuration.Contains(self.raft_id);
  const std::lock_guard lock(mutex_);
  if (sees_leader || !BelongsToAGroup(self)) leader_seen_ = now;
  if (!BelongsToAGroup(self)) return false;
  if (refused_as_ == self.raft_id || is_out) return true;
  return now - leader_seen_ >= kLeaderlessBeforeAsking && !configuration.IsExactly(self.raft_id);
}

void Retirement::Tick() {
  const Instant now = clock_.Now();
  const bool has_sign = HasSign(now);
  {
    const std::lock_guard lock(mutex_);
    if (!has_sign) {
      pause_ = kPauseMin;
      return;
    }
    if (is_running_ || now < next_attempt_) return;
    is_running_ = true;
  }
  if (pool_.Submit([this] { RetireByItself(); })) return;
  const std::lock_guard lock(mutex_);
  is_running_ = false;
}

void Retirement::RetireByItself() {
  const NodeIdentity self = member_.identity();
  Status done = Confirm(self, clock_.Now() + kConfirmTimeout);
  const bool is_forgotten = !done && KnowsNothing(member_) && [this] {
    const std::lock_guard lock(mutex_);
    return clock_.Now() - leader_seen_ >= kJoinIsOverAfter;
  }();
  const bool is_out = done || is_forgotten || PLANTED(AloneMeansRemoved);
  if (is_out) {
    log::Info(is_forgotten ? "Discarding a join that was interrupted before any state arrived"
                           : "The cluster confirms that this node was removed",
              {{"raft_id", self.raft_id.value()}});
    done = member_.Retire(WhoIs(self));
    if (!done)
      log::Failure("Cannot delete the Raft state of this removed node",
                   {{"error", done.error().message}});
  }
  const std::lock_guard lock(mutex_);
  is_running_ = false;
  next_attempt_ = clock_.Now() + pause_;
  pause_ = std::min(2 * pause_, kPauseMax);
  // Whoever leads knows better than the one who refused.
  if (is_out || done.error().code == ErrorCode::kExists) refused_as_ = RaftId();
}

}  // namespace almanac::server
