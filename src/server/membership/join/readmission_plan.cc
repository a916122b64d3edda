// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/join/readmission_plan.h"

#include <algorithm>
#include <cstdint>

#include "server/membership/cluster_members.h"

namespace almanac::server {
namespace {

using Action = ReadmissionAction;

/// Under steady writes a learner is always a little behind the commit index.
constexpr std::uint64_t kEntriesBehindMax = 64;

consensus::PeerProgress ProgressOf(const consensus::MemberStatus& raft, RaftId id) {
  if (id == raft.self) return {.id = id, .matched = raft.last_index, .is_active = true};
  const auto peer = std::ranges::find(raft.peers, id, &consensus::PeerProgress::id);
  return peer == raft.peers.end() ? consensus::PeerProgress{} : *peer;
}

bool IsCaughtUp(const consensus::MemberStatus& raft, RaftId id) {
  const consensus::PeerProgress peer = ProgressOf(raft, id);
  return peer.is_active && !peer.needs_snapshot && peer.matched != LogIndex() &&
         (peer.matched.value() + kEntriesBehindMax >= raft.commit.value() ||
          peer.matched >= raft.catch_up_index());
}

bool HasQuorumWithout(const consensus::MemberStatus& raft, RaftId lost) {
  const auto& voters = raft.configuration.voters;
  const auto active = std::ranges::count_if(
      voters, [&](RaftId id) { return id != lost && ProgressOf(raft, id).is_active; });
  return static_cast<std::size_t>(active) > voters.size() / 2;
}

/// A re-admission whose old voter is out and whose successor is down blocks no other: it may never
/// finish.
bool IsAnotherInProgress(const model::Cluster& cluster, const consensus::MemberStatus& raft) {
  return std::ranges::any_of(ReadmissionsUnderWay(cluster), [&](const AdvertisedNode& other) {
    const auto ids = RecordsAt(cluster, other.http, other.raft);
    return raft.configuration.HasVoter(ids.front()) || ProgressOf(raft, ids.back()).is_active;
  });
}

bool CanBeEnlisted(const AddressProbeResult& seen) {
  return seen.occupant == Occupant::kEmpty ||
         (seen.occupant == Occupant::kUnjoined && seen.is_requested);
}

ReadmissionStep FirstStep(const model::Cluster& cluster, const consensus::MemberStatus& raft,
                          const AdvertisedNode& place, const AddressProbeResult& seen,
                          RaftId lost) {
  if (lost == raft.self || !raft.configuration.HasVoter(lost)) return {};
  if (seen.occupant == Occupant::kMember) return {};
  if (seen.occupant == Occupant::kNone) return {Action::kAwaitServer, lost};
  // A voter whose meta node was deleted was meant to leave.
  const auto& nodes = MetaNodesOf(cluster);
  const bool is_listed = std::ranges::contains(nodes, place.http, &model::Node::http_address);
  if (!CanBeEnlisted(seen) || (!is_listed && !seen.is_requested)) {
    return {Action::kRefuseRemoved, lost};
  }
  if (!seen.has_proved_secret) return {Action::kAwaitSecret, lost};
  if (!HasQuorumWithout(raft, lost)) return {Action::kAwaitQuorum, lost};
  if (IsAnotherInProgress(cluster, raft)) return {Action::kAwaitTurn, lost};
  return {Action::kEnlist};
}

ReadmissionStep LaterStep(const consensus::MemberStatus& raft, const AddressProbeResult& seen,
                          RaftId lost, RaftId successor) {
  const consensus::Configuration& configuration = raft.configuration;
  if (configuration.HasVoter(successor)) return {Action::kDiscard, lost};
  // The successor lost its directory too. It needs a new id, because it forgot what it had stored.
  if (CanBeEnlisted(seen)) return {Action::kEnlist};
  if (seen.occupant != Occupant::kMember || seen.id != successor) {
    // While the old identity is a voter, its directory may return; then drop the successor.
    const bool gives_up = configuration.HasVoter(lost) && !ProgressOf(raft, successor).is_active;
    return {gives_up ? Action::kDiscard : Action::kAwaitServer, successor};
  }
  if (!configuration.Contains(successor)) return {Action::kAddLearner, successor};
  if (!IsCaughtUp(raft, successor)) return {Action::kAwaitCatchUp, successor};
  if (!configuration.Contains(lost)) return {Action::kPromote, successor};
  // A member that still acknowledges entries has moved, and is about to report its new addresses.
  const consensus::PeerProgress old = ProgressOf(raft, lost);
  const bool is_alive = old.is_active && old.matched >= raft.commit;
  return {is_alive ? Action::kAwaitSilence : Action::kRemoveVoter, lost};
}

}  // namespace

ReadmissionStep NextReadmissionStep(const model::Cluster& cluster,
                                    const consensus::MemberStatus& raft,
                                    const AdvertisedNode& place, const AddressProbeResult& seen) {
  const std::vector<RaftId> ids = RecordsAt(cluster, place.http, place.raft);
  if (ids.empty() || IsBeingRemoved(cluster, place.http)) return {Action::kRefuseRemoved};
  if (ids.size() == 1) return FirstStep(cluster, raft, place, seen, ids.front());
  // Discard abandoned successors first. The oldest record stays, because it reserves the address.
  if (ids.size() > 2) return {Action::kDiscard, ids[1]};
  return LaterStep(raft, seen, ids.front(), ids.back());
}

std::vector<AdvertisedNode> ReadmissionsUnderWay(const model::Cluster& cluster) {
  std::vector<AdvertisedNode> places;
  for (const model::Member& member : MembersOf(cluster)) {
    const auto ids = RecordsAt(cluster, member.http_address, member.raft_address);
    if (ids.size() > 1 && ids.front() == member.raft_id) {
      places.push_back({member.http_address, member.raft_address});
    }
  }
  return places;
}

std::string_view DescribeWait(ReadmissionAction action) {
  switch (action) {
    case Action::kAwaitCatchUp:
      return "it has not caught up yet; check its Raft port and its free disk space";
    case Action::kAwaitSilence:
      return "its old Raft identity still answers; check for a server that runs on its directory";
    case Action::kAwaitTurn:
      return "another server is being re-admitted first";
    case Action::kAwaitSecret:
      return "it has not proved the cluster secret; check that its Raft port is reachable, and "
             "compare raft-shared-secret, internal-shared-secret and the https settings";
    case Action::kAwaitQuorum:
      return "the other members have no quorum; start them, or run `influxd-meta recover` if they "
             "are lost";
    case Action::kAwaitServer:
      return "it does not answer at the recorded addresses; start it, or remove it with "
             "`influxd-ctl remove-meta -force`";
    case Action::kRefuseRemoved:
      return "it was removed from the cluster; run `influxd-ctl add-meta` to add it again";
    default:
      return "";
  }
}

}  // namespace almanac::server
