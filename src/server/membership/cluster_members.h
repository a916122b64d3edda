// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Short names for the lists that membership is about: Raft members, those that are being removed,
// and meta nodes of the metadata.
//
// Layer: server/membership.
#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

#include "model/cluster.h"
#include "server/membership/peer/peer_api.h"

namespace almanac::server {

[[nodiscard]] inline const std::vector<model::Member>& MembersOf(const model::Cluster& cluster) {
  return cluster.private_state().members->members;
}

[[nodiscard]] inline std::vector<MemberAddress> MemberAddresses(const model::Cluster& cluster) {
  std::vector<MemberAddress> out;
  for (const auto& member : MembersOf(cluster))
    out.push_back({member.raft_id, member.http_address, member.raft_address});
  return out;
}

/// The raft ids on record with both addresses, oldest first. More than one means that a
/// re-admission is under way (join/readmission_plan.h).
[[nodiscard]] inline std::vector<RaftId> RecordsAt(const model::Cluster& cluster,
                                                   std::string_view http, std::string_view raft) {
  std::vector<RaftId> ids;
  for (const auto& member : MembersOf(cluster)) {
    if (member.http_address == http && member.raft_address == raft) ids.push_back(member.raft_id);
  }
  return ids;
}

[[nodiscard]] inline const std::vector<model::RemovalJob>& RemovalsOf(
    const model::Cluster& cluster) {
  return cluster.private_state().removals->jobs;
}

[[nodiscard]] inline bool IsUnderWay(const model::RemovalJob& job) {
  return job.step != model::RemovalStep::kFinished;
}

/// Whether a removal of a member with this HTTP address is under way.
[[nodiscard]] inline bool IsBeingRemoved(const model::Cluster& cluster, std::string_view http) {
  return std::ranges::any_of(RemovalsOf(cluster), [&](const model::RemovalJob& job) {
    return IsUnderWay(job) && job.http_address == http;
  });
}

[[nodiscard]] inline const std::vector<model::Node>& MetaNodesOf(const model::Cluster& cluster) {
  return cluster.public_state().meta_nodes->nodes;
}

}  // namespace almanac::server
