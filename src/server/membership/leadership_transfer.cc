// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/leadership_transfer.h"

#include <algorithm>
#include <utility>

#include "base/os/await.h"
#include "base/os/loopback.h"
#include "consensus/consensus.h"
#include "server/membership/cluster_members.h"
#include "server/membership/waiting.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kTransferTimeout{15};
constexpr std::chrono::seconds kSuccessorTimeout{10};

using consensus::MemberStatus;
using consensus::PeerProgress;

std::string NameOf(const model::Cluster& cluster, RaftId id) {
  const auto& members = MembersOf(cluster);
  const auto found = std::ranges::find(members, id, &model::Member::raft_id);
  return found == members.end() ? "" : found->http_address;
}

/// The other voter that is furthest, of those that answer and stay; null: there is none.
const PeerProgress* Furthest(const MemberStatus& status, const model::Cluster& cluster) {
  const PeerProgress* best = nullptr;
  for (const PeerProgress& peer : status.peers) {
    if (peer.id == status.self) continue;  // The leader is in its own list.
    if (peer.is_learner || !peer.is_active) continue;
    if (IsBeingRemoved(cluster, NameOf(cluster, peer.id))) continue;
    if (best == nullptr || IsBetterSuccessor(peer, *best)) best = &peer;
  }
  return best;
}

/// The voter that is meant by `http_address`.
Result<MemberAddress> FindTarget(const std::vector<MemberAddress>& voters,
                                 const std::string& http_address) {
  std::vector<std::string> known;
  for (const MemberAddress& voter : voters) known.push_back(voter.http);
  const auto found =
      std::ranges::find(voters, FindAddress(known, http_address), &MemberAddress::http);
  if (found != voters.end()) return *found;
  std::string names;
  for (const std::string& name : known) names += (names.empty() ? "" : ", ") + name;
  return Fail(ErrorCode::kNotFound,
              http_address + " is not a voter of this cluster; its voters: " + names);
}

/// `wanted` if it may lead; without an id: whoever is furthest. Asked again until a deadline, since
/// a new leader has heard nobody yet.
Result<RaftId> Choose(const TransferEnvironment& environment, const MemberAddress& wanted) {
  store::Store& store = environment.store;
  const Clock& clock = environment.clock;
  Result<RaftId> chosen = Fail(ErrorCode::kNotLeader, "this member is not the leader");
  static_cast<void>(PollUntil(clock, clock.Now() + kHearTimeout, kPollInterval, [&] {
    const auto consensus = store.consensus();
    if (consensus == nullptr || environment.member.is_stopping()) return true;
    const MemberStatus status = consensus->status();
    const auto view = store.view();
    if (wanted.id == RaftId()) {
      const PeerProgress* best = Furthest(status, *view->cluster);
      chosen = best != nullptr ? Result<RaftId>(best->id)
                               : Fail(ErrorCode::kPrecondition, "no other voter is up");
      return chosen.has_value();
    }
    if (IsBeingRemoved(*view->cluster, wanted.http)) {
      chosen = Fail(ErrorCode::kPrecondition, wanted.http + " is being removed");
      return true;
    }
    const auto peer = std::ranges::find(status.peers, wanted.id, &PeerProgress::id);
    chosen = peer != status.peers.end() && peer->is_active
                 ? Result<RaftId>(wanted.id)
                 : Fail(ErrorCode::kPrecondition,
                        wanted.http + " does not respond to the leader; start it first");
    return chosen.has_value();
  }));
  return chosen;
}

/// Waits until a leader is known here by its addresses, and carries out commands.
Result<MemberAddress> AwaitSuccessor(const TransferEnvironment& environment) {
  const Member& member = environment.member;
  const Clock& clock = environment.clock;
  const RaftId self = member.identity().raft_id;
  const Deadline deadline = clock.Now() + kSuccessorTimeout;
  MemberAddress now;
  bool serves = false;
  static_cast<void>(PollUntil(clock, deadline, kPollInterval, [&] {
    now = member.LeaderAddress();
    if (now.http.empty() || member.is_stopping()) return member.is_stopping();
    serves = now.id == self ? member.leadership().is_serving
                            : environment.peers.BarrierIndex(now.http, deadline).has_value();
    return serves;
  }));
  if (serves) return now;
  if (member.is_stopping()) return Fail(ErrorCode::kClosed, "server closed");
  return Fail(ErrorCode::kUnknownOutcome,
              now.http.empty() ? "leadership was transferred, but no leader is known yet"
                               : now.http + " is the leader but is not serving yet");
}

}  // namespace

Result<MemberAddress> TransferLeadership(const TransferEnvironment& environment,
                                         const std::string& http_address) {
  const Member& member = environment.member;
  store::Store& store = environment.store;
  const Clock& clock = environment.clock;
  if (!member.leadership().is_serving) {
    return Fail(ErrorCode::kNotLeader, "this member is not the leader");
  }
  MemberAddress wanted;
  if (!http_address.empty()) {
    auto found = FindTarget(member.roster().Voters(), http_address);
    if (!found) return std::unexpected(found.error());
    if (found->id == member.identity().raft_id) return member.LeaderAddress();
    wanted = std::move(*found);
  }
  const auto target = Choose(environment, wanted);
  if (!target) return std::unexpected(target.error());
  const auto consensus = store.consensus();
  if (consensus == nullptr) return Fail(ErrorCode::kNotLeader, "this member is not the leader");
  const std::string name = NameOf(*store.view()->cluster, *target);
  const Status handed = Await<void>(
      [&](consensus::StatusDone done) { consensus->TransferLeadership(*target, std::move(done)); },
      clock.Now() + kTransferTimeout, "transfer leadership");
  if (!handed) {
    if (handed.error().code != ErrorCode::kTimeout) return std::unexpected(handed.error());
    return Fail(ErrorCode::kUnavailable, name + " did not take over leadership in time; " +
                                             member.options().http_address +
                                             " is still the leader");
  }
  auto leader = AwaitSuccessor(environment);
  if (leader && leader->id != *target) {
    return Fail(ErrorCode::kUnavailable,
                name + " did not stay leader; " + leader->http + " is now the leader");
  }
  return leader;
}

bool IsTieBreaker(const store::Store& store, const std::string& http_address) {
  const auto consensus = store.consensus();
  if (consensus == nullptr) return false;
  const auto view = store.view();
  return std::ranges::any_of(consensus->status().peers, [&](const PeerProgress& peer) {
    return peer.is_tie_breaker && NameOf(*view->cluster, peer.id) == http_address;
  });
}

}  // namespace almanac::server
