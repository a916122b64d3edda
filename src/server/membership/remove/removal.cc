// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Who may ask for a removal, and how the answer gets back to them.
#include "server/membership/remove/removal.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "base/limits.h"
#include "base/log.h"
#include "base/os/await.h"
#include "base/text/hex.h"
#include "model/placement/homes.h"
#include "server/membership/cluster_members.h"
#include "server/membership/peer/asking.h"
#include "server/membership/waiting.h"

namespace almanac::server {
namespace {

using model::RemovalJob;
using model::RemovalStep;

constexpr std::chrono::seconds kFollowTimeout{30};
constexpr std::chrono::seconds kMemberStatusTimeout{2};
/// A join may wait for half a minute until its server has caught up.
constexpr std::chrono::seconds kRemovalSequenceTimeout{20};
constexpr std::chrono::milliseconds kAskAgainInterval{100};

std::string NewRequestName(Random& random) {
  std::array<char, 16> bytes{};
  random.Fill(std::as_writable_bytes(std::span(bytes)));
  return HexEncode(std::string_view(bytes.data(), bytes.size()));
}

/// Asking again or elsewhere won't give another answer.
bool IsFinal(ErrorCode code) {
  return code != ErrorCode::kUnavailable && code != ErrorCode::kUnknownOutcome &&
         code != ErrorCode::kNotLeader && code != ErrorCode::kTimeout;
}

/// For a failure after the removal may have entered the log: the next leader finishes it.
std::unexpected<Error> MayGoOn(const Error& cause) {
  return Fail(ErrorCode::kUnknownOutcome,
              cause.message +
                  "; the removal may be recorded, and then continues once the cluster "
                  "has a leader");
}

const RemovalJob* FindJob(const model::Cluster& cluster, const auto& matches) {
  const auto& jobs = RemovalsOf(cluster);
  const auto job = std::ranges::find_if(jobs, matches);
  return job == jobs.end() ? nullptr : &*job;
}

/// A voter leaves by a removal job or by a re-admission. Only the latest jobs are kept; once older
/// ones may be gone, a newer voter at the caller's address decides.
bool WasSuperseded(const model::Cluster& cluster, const consensus::Configuration& configuration,
                   const ConfirmRemovalRequest& request) {
  const auto is_callers = [&](const RemovalJob& job) { return job.raft_id == request.raft_id; };
  if (request.voter_address.empty() || FindJob(cluster, is_callers) != nullptr) return false;
  if (RemovalsOf(cluster).size() < limits::kFinishedRemovalsKept) return true;
  return std::ranges::any_of(MembersOf(cluster), [&](const model::Member& member) {
    return member.http_address == request.voter_address && configuration.HasVoter(member.raft_id);
  });
}

bool IsInUse(const model::PublicState& state) {
  return !state.data_nodes->nodes.empty() || model::HasUserDatabases(state);
}

}  // namespace

Removals::Removals(const RemovalEnvironment& environment)
    : actions_(environment.actions),
      store_(environment.store),
      member_(environment.member),
      peers_(environment.peers),
      pool_(environment.pool),
      clock_(environment.clock),
      random_(environment.random) {}

Result<RemovalReport> Removals::Remove(const RemovalRequest& request) {
  const RemovalRequest named = AsAskedNow(request);
  if (!AwaitLeader()) return Fail(ErrorCode::kUnavailable, "no leader");
  if (!member_.leadership().is_serving) {
    // A redirect would lose has_others. If the leader is the only member by the time the caller
    // gets there, the request would then delete all metadata.
    if (!request.has_others && request.http_address == member_.LeaderAddress().http) {
      return Follow(named);
    }
    return Fail(ErrorCode::kNotLeader, "this node is not the leader");
  }
  auto progress = RemoveAsLeader(named);
  if (progress && *progress) return **std::move(progress);
  // Where leadership went while it waited, a redirect would lose what is known of the request.
  if (!progress && progress.error().code != ErrorCode::kNotLeader)
    return std::unexpected(progress.error());
  return Follow(named);
}

RemovalRequest Removals::AsAskedNow(RemovalRequest request) {
  const NodeIdentity self = member_.identity();
  request.group = self.group;
  // Not as it is when its turn comes: of two who remove each other, one stays.
  request.has_others |= !member_.configuration().IsExactly(self.raft_id);
  if (request.name.empty()) request.name = NewRequestName(random_);
  return request;
}

Status Removals::Leave(const model::Origin& origin) {
  if (!AwaitLeader() || member_.IsUnjoined()) return Fail(ErrorCode::kUnavailable, "no leader");
  const NodeIdentity self = member_.identity();
  RemovalRequest request;
  request.origin = origin;
  // As the group has it on record: what is configured here may be another member's address.
  const MemberAddress recorded = AddressOf(*store_.view()->cluster, self.raft_id);
  const std::string& configured = member_.options().http_address;
  request.http_address = recorded.http.empty() ? configured : recorded.http;
  // An old record may name what is another member's address by now.
  if (request.http_address != configured && member_.readability() != Member::Readability::kFresh) {
    return Fail(ErrorCode::kUnavailable, "this server is catching up; try again");
  }
  // It is this node that asks: no need to try whether it answers.
  request.is_forced = true;
  // Another member may be on record there before it comes to that.
  request.raft_id = self.raft_id;
  request = AsAskedNow(std::move(request));
  const auto removed = member_.leadership().is_serving ? Remove(request) : Follow(request);
  if (!removed) return std::unexpected(removed.error());
  // A lone node is reset already; one that founds by itself leads another group by now.
  return member_.Retire({self.group, self.raft_id});
}

Removals::Target Removals::FindTarget(const RemovalRequest& request) const {
  const auto view = store_.view();
  Target target;
  const auto configuration = member_.configuration();
  for (const model::Member& member : MembersOf(*view->cluster)) {
    const bool is_meant = request.raft_id == RaftId() ? member.http_address == request.http_address
                                                      : member.raft_id == request.raft_id;
    if (!is_meant) continue;
    // Beside a voter there may be what a join left that was cut off.
    if (!target.member || configuration.HasVoter(member.raft_id)) target.member = member;
  }
  const auto& nodes = MetaNodesOf(*view->cluster);
  const auto node =
      std::ranges::find(nodes, target.member ? target.member->http_address : request.http_address,
                        &model::Node::http_address);
  if (node != nodes.end()) target.node_id = node->id;
  return target;
}

Result<Removals::Progress> Removals::RemoveAsLeader(const RemovalRequest& request) {
  const auto sequence = actions_.TakeSequence(kRemovalSequenceTimeout);
  if (!sequence.owns_lock()) {
    return Fail(ErrorCode::kUnavailable, "another server is being added or removed; try again");
  }
  if (const Status current = actions_.ReadBarrier(); !current)
    return std::unexpected(current.error());
  const auto view = store_.view();
  const auto finished = FindJob(*view->cluster, [&](const RemovalJob& job) {
    return job.step == RemovalStep::kFinished && job.request == request.name;
  });
  if (finished != nullptr && finished->http_address != request.http_address &&
      finished->raft_id != request.raft_id) {
    return Fail(ErrorCode::kExists, "request \"" + request.name + "\" already removed " +
                                        finished->http_address + "; use another request name");
  }
  if (finished != nullptr) return Progress(RemovalReport{});
  const Target target = FindTarget(request);
  if (!target.member && request.raft_id != RaftId()) return Progress(RemovalReport{});  // Out.
  const RaftId self = member_.identity().raft_id;
  const bool is_self = target.member && target.member->raft_id == self;
  const bool is_lone = member_.configuration().IsExactly(self);
  if (is_self && is_lone) {
    if (request.has_others) {
      return Fail(ErrorCode::kPrecondition,
                  request.http_address +
                      " is now the only member, and removing it deletes all metadata; repeat the "
                      "command if that is intended");
    }
    if (!request.is_forced && IsInUse(view->cluster->public_state())) {
      return Fail(ErrorCode::kPrecondition,
                  request.http_address +
                      " is the last meta node, and removing it deletes the metadata of the data "
                      "nodes and databases that still exist; add another meta node first, or use "
                      "remove-meta -force -tcpAddr " +
                      target.member->raft_address);
    }
    if (const Status reset = ResetLone(target, request.origin); !reset)
      return std::unexpected(reset.error());
    return Progress(RemovalReport{});
  }
  if (!target.member) {
    if (target.node_id == NodeId())
      return Fail(ErrorCode::kNotFound, "node not found: " + request.http_address);
    if (const Status gone = RemoveFromMetadata(target.node_id, request.origin); !gone)
      return std::unexpected(gone.error());
    return Progress(RemovalReport{});
  }
  const RaftId id = target.member->raft_id;
  if (const Status meant = CheckForceNotInherited(request, id); !meant)
    return std::unexpected(meant.error());
  // Without a majority the record itself would hang in the log.
  if (const Status enough = CheckQuorumWithout(id, LogIndex()); !enough)
    return std::unexpected(enough.error());
  const auto begun = actions_.Execute(
      model::BeginRemoval{id, target.node_id, target.member->http_address,
                          target.member->raft_address, request.is_forced, request.name},
      request.origin);
  if (!begun) return Annotate(begun.error(), "record the removal");
  log::Info("Removal recorded", {{"raft_id", id.value()}, {"http", request.http_address}});
  const auto recorded_view = store_.view();
  const RemovalJob* job = FindJob(*recorded_view->cluster,
                                  [&](const RemovalJob& other) { return other.raft_id == id; });
  if (job == nullptr) return Fail(ErrorCode::kUnavailable, "the removal was abandoned; try again");
  auto progress = Drive(*job);
  if (progress) return progress;
  const ErrorCode code = progress.error().code;
  const bool is_interrupted = code == ErrorCode::kUnavailable || code == ErrorCode::kExhausted ||
                              code == ErrorCode::kClosed;
  const auto now = store_.view();
  const auto is_it = [&](const RemovalJob& other) { return other.raft_id == id; };
  if (is_interrupted && FindJob(*now->cluster, is_it) != nullptr) return MayGoOn(progress.error());
  return progress;
}

Status Removals::CheckForceNotInherited(const RemovalRequest& request, RaftId id) {
  const auto view = store_.view();
  const RemovalJob* forced = FindJob(*view->cluster, [&](const RemovalJob& job) {
    return job.raft_id == id && job.is_forced && job.request != request.name;
  });
  if (forced == nullptr || request.is_forced) return {};
  RemovalJob unforced = *forced;
  unforced.is_forced = false;
  RemovalReport unused;
  return CheckAnswers(unforced, &unused);
}

Status Removals::RemoveFromMetadata(NodeId id, const model::Origin& origin) {
  const auto deleted = actions_.Execute(model::DeleteMetaNode{id}, origin);
  return deleted ? Status{} : Status(std::unexpected(deleted.error()));
}

Status Removals::ResetLone(const Target& target, const model::Origin& origin) {
  // Whoever holds a poll here hears of the end.
  if (target.node_id != NodeId()) {
    if (Status gone = RemoveFromMetadata(target.node_id, origin); !gone) return gone;
  }
  return member_.Retire({member_.identity().group, target.member->raft_id});
}

Result<RemovalReport> Removals::Follow(const RemovalRequest& request) {
  const Deadline deadline = clock_.Now() + kFollowTimeout;
  Result<RemovalReport> answer = Fail(ErrorCode::kUnavailable, "no leader");
  static_cast<void>(PollUntil(clock_, deadline, kAskAgainInterval, [&] {
    if (member_.is_stopping()) return true;  // A stop waits for its callers.
    if (member_.leadership().is_serving) {
      // It has come back here.
      auto progress = RemoveAsLeader(request);
      if (progress && !*progress) return false;
      if (progress) {
        answer = std::move(**progress);
      } else {
        answer = std::unexpected(progress.error());
      }
    } else {
      answer = AskOthers(request, deadline);
    }
    if (answer) return true;
    return IsFinal(answer.error().code);
  }));
  if (!answer && !IsFinal(answer.error().code)) {
    return MayGoOn(answer.error());
  }
  return answer;
}

Result<RemovalReport> Removals::AskOthers(const RemovalRequest& request, Deadline deadline) {
  // A member that was just taken out knows of no leader any more; the others send it on.
  const auto addresses =
      WhomToAsk(MemberAddresses(*store_.view()->cluster), member_.options().http_address,
                member_.LeaderAddress().http, turn_.fetch_add(1));
  Result<RemovalReport> answer = Fail(ErrorCode::kUnavailable, "no leader");
  for (const std::string& address : addresses) {
    // The removal itself may take all the time there is: one that hangs must not.
    const auto up = peers_.GetStatus(address, clock_.Now() + kMemberStatusTimeout);
    if (!up) {
      answer = Fail(ErrorCode::kUnavailable, up.error().message);
      continue;
    }
    // Its raft ids are others, which may be in use there.
    if (up->group != GroupId{} && up->group != request.group) {
      answer = Fail(ErrorCode::kUnavailable, address + " now belongs to another cluster");
      continue;
    }
    const Status removed = peers_.Remove(address, request, deadline);
    if (removed) return RemovalReport{};
    answer = std::unexpected(removed.error());
    if (IsFinal(removed.error().code)) break;
  }
  return answer;
}

Status Removals::ConfirmOut(const ConfirmRemovalRequest& request) {
  if (member_.IsUnjoined()) return Fail(ErrorCode::kUnavailable, "no leader");
  if (request.group != member_.identity().group) return Fail(ErrorCode::kDenied, "another group");
  if (!member_.leadership().is_serving)
    return Fail(ErrorCode::kNotLeader, "this node is not the leader");
  if (Status current = actions_.ReadBarrier(); !current) return current;
  const auto view = store_.view();
  const RaftId id = request.raft_id;
  const auto& members = MembersOf(*view->cluster);
  const bool was_member = id != RaftId() && id < view->cluster->private_state().next_raft_id;
  const bool on_record = std::ranges::find(members, id, &model::Member::raft_id) != members.end();
  if (!was_member || on_record || member_.configuration().Contains(id))
    return Fail(ErrorCode::kExists, "still a member of the cluster");
  if (WasSuperseded(*view->cluster, member_.configuration(), request)) {
    return Fail(ErrorCode::kNotFound, std::string(kSupersededText));
  }
  // It is out and never comes back under this id. The call is for the proof that a quorum knows.
  return actions_.RemoveMember(id);
}

bool Removals::AwaitLeader() {
  // Whoever leaves has just handed leadership over: its successor may not know that it leads yet.
  return PollUntil(clock_, clock_.Now() + kLeaderTimeout, kPollInterval,
                   [&] {
                     if (member_.IsUnjoined() || store_.consensus() == nullptr) return true;
                     const auto leadership = member_.leadership();
                     if (leadership.role == consensus::Role::kLeader) return leadership.is_serving;
                     return !member_.LeaderAddress().raft.empty();
                   }) &&
         !member_.LeaderAddress().raft.empty();
}

}  // namespace almanac::server
