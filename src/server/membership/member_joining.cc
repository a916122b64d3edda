// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// How a node gets into a group: what others ask of it, and how two of them keep out of each other's
// way while neither belongs to one (contracts 16).
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "base/limits.h"
#include "base/log.h"
#include "server/membership/member.h"

namespace almanac::server {
namespace {

constexpr std::string_view kIsAdding = "this node is adding another node; try again";

}  // namespace

Status Member::Enlist(const EnlistRequest& request) {
  const std::lock_guard lifecycle(lifecycle_);
  if (const Status ready = CheckReady(); !ready) return ready;
  switch (request.step) {
    case EnlistStep::kReserve:
      return Reserve(request);
    case EnlistStep::kPromise:
      return Promise(request);
    case EnlistStep::kRelease:
      if (!request.members.empty()) Release(request.members.front().raft);
      return {};
    case EnlistStep::kLearner:
      return BecomeLearnerLocked(request);
    case EnlistStep::kMember:
      return BecomeMemberLocked(request);
    case EnlistStep::kListed:
      return NoteListedLocked(request);
    case EnlistStep::kRecall:
      return AnswerRecall(request);
  }
  return Fail(ErrorCode::kInvalid, "unknown join step");
}

Status Member::Reserve(const EnlistRequest& request) {
  if (request.members.empty())
    return Fail(ErrorCode::kInvalid, "the reserve request names no caller");
  const std::string& caller = request.members.front().raft;
  const std::lock_guard lock(mutex_);
  if (claimed_) return Fail(ErrorCode::kPrecondition, std::string(kIsAdding));
  if (identity_.state == NodeState::kJoining || identity_.state == NodeState::kMember)
    return Fail(ErrorCode::kPrecondition, "this node is already in a cluster; try again");
  if (identity_.state == NodeState::kNew && calls_.standing(clock_.Now()) == Standing::kCalled) {
    return Fail(ErrorCode::kPrecondition, std::string(kCalledText));
  }
  if (IsReservedLocked() && reserved_by_ != caller) {
    return Fail(ErrorCode::kPrecondition,
                "the node at raft address " + reserved_by_ + " is adding this node; try again");
  }
  reserved_by_ = caller;
  reserved_until_ = clock_.Now() + limits::kReservationTime;
  return {};
}

Status Member::Promise(const EnlistRequest& request) {
  if (request.members.empty())
    return Fail(ErrorCode::kInvalid, "the promise request names no caller");
  const MemberAddress& caller = request.members.front();
  {
    const std::lock_guard lock(mutex_);
    if (identity_.state == NodeState::kJoining || identity_.state == NodeState::kMember) {
      // Not kPrecondition, as all that passes by itself.
      return Fail(ErrorCode::kRejected,
                  "this node is already in a cluster that has no leader; if most of its servers "
                  "are permanently lost, run `influxd-meta recover`");
    }
    if (identity_.state == NodeState::kRemoved) {
      return Fail(ErrorCode::kPrecondition,
                  "this node was removed from a cluster that may still exist");
    }
    if (Status is_new = CheckMayBootstrapLocked(); !is_new) return is_new;
    if (clock_.Now() < has_data_nodes_until_) {
      return Fail(ErrorCode::kPrecondition,
                  "a data node of an existing cluster uses this server, so it does not bootstrap "
                  "an empty one; restore the metadata (docs/recovery.md#restore-from-a-backup), or "
                  "run `influxd-ctl add-meta` to start without it");
    }
    // However long ago: if that one has founded a cluster and died, a second one would be here when
    // it comes back.
    if (!promised_to_.empty() && promised_to_ != caller.raft) {
      return Fail(ErrorCode::kPrecondition,
                  "the node at raft address " + promised_to_ +
                      " was about to bootstrap the cluster; if it is down, start it");
    }
    if (caller.raft == options_.raft_address) {
      promised_to_ = caller.raft;
      return {};
    }
  }
  if (const Status reserved = Reserve(request); !reserved) return reserved;
  const std::lock_guard lock(mutex_);
  promised_to_ = caller.raft;
  return {};
}

void Member::Release(const std::string& caller) {
  const std::lock_guard lock(mutex_);
  if (promised_to_ != caller) return;
  promised_to_.clear();
  if (reserved_by_ == caller) reserved_until_ = {};
}

Status Member::BecomeLearnerLocked(const EnlistRequest& request) {
  const NodeIdentity before = identity();
  {
    const std::lock_guard lock(mutex_);
    if (claimed_) return Fail(ErrorCode::kPrecondition, std::string(kIsAdding));
  }
  if (before.state == NodeState::kMember && before.group != request.group) {
    return Fail(ErrorCode::kPrecondition,
                "this node is a member of another group; if that cluster no longer exists, stop "
                "this node, empty its meta directory, start it, and add it again");
  }
  // Even one that takes itself for a learner: it may vote, and not have heard of that yet. Only the
  // group can say that it is out (Retirement::Enlist).
  if (before.state == NodeState::kMember) {
    return Fail(ErrorCode::kPrecondition,
                "this node is already a member of this cluster, with raft id " +
                    std::to_string(before.raft_id.value()) +
                    "; it reports changed addresses automatically");
  }
  if (request.raft_id == RaftId()) return Fail(ErrorCode::kInvalid, "raft id 0 is not valid");
  if (before.state == NodeState::kJoining) StopReplicaLocked(clock_.Now());
  NodeIdentity identity{NodeState::kJoining,   NodeId(),
                        request.raft_id,       request.group,
                        options_.http_address, options_.raft_address};
  if (const Status wiped = WipeLocked(); !wiped) return wiped;
  {
    const std::lock_guard lock(mutex_);
    catch_up_.Begin(clock_.Now());  // Before there is nothing: nobody may be answered with that.
  }
  // Who waits for news of the group that was must not wait for those of another.
  if (before.state == NodeState::kNew) {
    store_.Clear();
  } else {
    store_.LeaveGroup();
  }
  if (const Status saved = SaveLocked(identity); !saved) return saved;
  roster_.SetEnlistedBy(request.members);
  std::map<RaftId, std::string> addresses;
  for (const MemberAddress& member : request.members) addresses.emplace(member.id, member.raft);
  log::Info("Joining a cluster as a learner", {{"raft_id", request.raft_id.value()}});
  return StartReplicaLocked(identity, std::move(addresses));
}

Status Member::BecomeMemberLocked(const EnlistRequest& request) {
  NodeIdentity identity = this->identity();
  const bool is_ours = identity.group == request.group && identity.raft_id == request.raft_id;
  const bool is_in = identity.state == NodeState::kJoining || identity.state == NodeState::kMember;
  if (!is_ours || !is_in) {
    return Fail(ErrorCode::kPrecondition,
                "this node is not joining as raft id " + std::to_string(request.raft_id.value()));
  }
  if (identity.state == NodeState::kMember) return {};
  identity.state = NodeState::kMember;
  if (const Status whole = directory_.CheckStart(identity); !whole) return whole;
  return SaveLocked(std::move(identity));
}

Status Member::NoteListedLocked(const EnlistRequest& request) {
  NodeIdentity identity = this->identity();
  if (identity.state != NodeState::kMember || identity.group != request.group ||
      identity.raft_id != request.raft_id) {
    return Fail(ErrorCode::kPrecondition, "this node is not a member with raft id " +
                                              std::to_string(request.raft_id.value()));
  }
  if (request.node_id == NodeId() || identity.node_id == request.node_id) return {};
  identity.node_id = request.node_id;
  return SaveLocked(std::move(identity));
}

std::string Member::join_problem() const {
  const std::lock_guard lock(mutex_);
  return join_problem_;
}

void Member::SetJoinProblem(std::string problem) {
  const std::lock_guard lock(mutex_);
  join_problem_ = std::move(problem);
}

bool Member::ClaimLeadership() {
  const std::lock_guard lock(mutex_);
  if (!has_started_ || is_stopping() || claimed_ || IsReservedLocked() ||
      identity_.state == NodeState::kMember || identity_.state == NodeState::kJoining ||
      !CheckMayBootstrapLocked()) {
    return false;
  }
  claimed_ = true;
  return true;
}

void Member::UndoClaim() {
  const std::lock_guard lock(mutex_);
  claimed_ = false;
}

}  // namespace almanac::server
