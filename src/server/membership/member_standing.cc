// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Whether this server may count as up, and whether it may bootstrap a cluster.
#include <map>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/os/await.h"
#include "server/membership/cluster_members.h"
#include "server/membership/member.h"
#include "server/membership/waiting.h"

namespace almanac::server {

Standing Member::standing() const {
  const bool is_voter = HasPlace(identity().raft_id);
  const Instant now = clock_.Now();
  const std::lock_guard lock(mutex_);
  if (is_superseded_) return Standing::kSuperseded;
  switch (identity_.state) {
    case NodeState::kRemoved: {
      // With -single-server, an interrupted re-admission leaves a tombstone without a node id.
      const bool was_cut_off = options_.single_server && identity_.node_id == NodeId() &&
                               options_.bootstrap_delay != Duration::zero();
      return was_cut_off ? Standing::kCatchingUp : Standing::kSettled;
    }
    case NodeState::kJoining:
      return Standing::kCatchingUp;
    case NodeState::kMember:
      return is_voter || identity_.node_id != NodeId() ? Standing::kSettled : Standing::kCatchingUp;
    case NodeState::kNew:
      break;
  }
  const Standing heard = calls_.standing(now);
  if (heard == Standing::kCalled || join_list_ == JoinList::kHasCluster) return Standing::kCalled;
  if (heard == Standing::kListening || join_list_ == JoinList::kUnasked) {
    return Standing::kListening;
  }
  const bool is_seeking =
      join_list_ == JoinList::kUndecided && options_.bootstrap_delay != Duration::zero();
  return is_seeking ? Standing::kSeeking : Standing::kSettled;
}

Status Member::BootstrapSingleServer(const std::function<void()>& on_expected) {
  if (!options_.single_server || identity().state != NodeState::kNew) return {};
  bool is_claimed = false;
  static_cast<void>(PollUntil(clock_, Deadline::max(), kPollInterval, [&] {
    const Standing now = standing();
    if (now != Standing::kListening && now != Standing::kSettled) on_expected();
    is_claimed = now == Standing::kSettled && ClaimLeadership();
    return is_claimed || is_stopping() || identity().state != NodeState::kNew;
  }));
  if (is_stopping()) return Fail(ErrorCode::kClosed, "this node is stopping");
  if (is_claimed) return Bootstrap();
  on_expected();
  return {};
}

bool Member::HasPlace(RaftId self) const {
  if (!configuration().HasVoter(self)) return false;
  const auto view = store_.view();
  const MemberAddress recorded = AddressOf(*view->cluster, self);
  const auto here = RecordsAt(*view->cluster, recorded.http, recorded.raft);
  return here.empty() || here.front() == self;
}

void Member::OnCalled(bool has_proved_secret) {
  const Instant now = clock_.Now();
  {
    const std::lock_guard lock(mutex_);
    if (identity_.state != NodeState::kNew) return;
    const Standing before = calls_.standing(now);
    calls_.Hear(has_proved_secret, now);
    // Stay quiet until node.json is read: a member that is still starting gets these calls too.
    if (!has_loaded_ || calls_.standing(now) == before) return;
  }
  log::Info("A cluster expects a member at this address; waiting to be admitted");
}

void Member::OnPolledByDataNode() {
  // A data node tries its servers in turn, and gives up on one that is off after 30 s.
  constexpr std::chrono::seconds kNextPollWithin{35};
  const Instant now = clock_.Now();
  const std::lock_guard lock(mutex_);
  has_data_nodes_until_ = now + kNextPollWithin;
}

Status Member::AnswerRecall(const EnlistRequest& request) {
  const NodeIdentity self = identity();
  if (self.state == NodeState::kJoining && self.group == request.group &&
      self.raft_id == request.raft_id) {
    // After a restart, a learner without state knows no address at which to answer the leader.
    if (replica_ == nullptr || !roster_.KnownMembers().empty()) return {};
    roster_.SetEnlistedBy(request.members);
    std::map<RaftId, std::string> addresses;
    for (const MemberAddress& member : request.members) addresses.emplace(member.id, member.raft);
    replica_->consensus()->SetPeerAddresses(std::move(addresses));
    return {};
  }
  OnCalled(false);
  const std::lock_guard lock(mutex_);
  if (identity_.state != NodeState::kNew) {
    return Fail(ErrorCode::kPrecondition, "this node's meta directory is not empty");
  }
  if (calls_.has_proof()) return {};
  return Fail(ErrorCode::kUnavailable, "no Raft handshake with this node has succeeded yet");
}

void Member::SetJoinList(JoinList found) {
  const std::lock_guard lock(mutex_);
  join_list_ = found;
}

void Member::MarkSuperseded(const ReplicaIdentity& who) {
  {
    const std::lock_guard lock(mutex_);
    if (identity_.group != who.group || identity_.raft_id != who.self) return;
    if (std::exchange(is_superseded_, true)) return;
  }
  log::Failure("The cluster refuses this server",
               {{"raft_id", who.self.value()}, {"reason", std::string(kSupersededText)}});
}

Status Member::CheckMayBootstrap() const {
  const std::lock_guard lock(mutex_);
  return CheckMayBootstrapLocked();
}

Status Member::CheckMayBootstrapLocked() const {
  if (identity_.state != NodeState::kNew) return {};
  const Standing heard = calls_.standing(clock_.Now());
  const bool is_in_service_of_cluster =
      options_.join.empty() && join_list_ == JoinList::kHasCluster;
  if (heard == Standing::kCalled || is_in_service_of_cluster) {
    return Fail(ErrorCode::kPrecondition, std::string(kCalledText));
  }
  if (heard == Standing::kSettled) return {};
  return Fail(ErrorCode::kPrecondition,
              "this server has just started with an empty directory and is waiting to see whether "
              "an existing cluster calls it; try again");
}

void Member::AfterListening(std::function<void()> task) {
  const bool is_listening = standing() == Standing::kListening;
  {
    const std::lock_guard lock(mutex_);
    if (is_listening && !is_stopping()) return after_listening_.push_back(std::move(task));
  }
  task();
}

void Member::RunAfterListening() {
  if (!is_stopping() && standing() == Standing::kListening) return;
  std::vector<std::function<void()>> tasks;
  {
    const std::lock_guard lock(mutex_);
    tasks.swap(after_listening_);
  }
  for (const auto& task : tasks) task();
}

}  // namespace almanac::server
