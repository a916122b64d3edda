// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which reads the gateway of a data node should refuse, so that another owner answers them.
//
// Layer: supervisor/gateways. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "supervisor/fitness/judge.h"
#include "wire/gateway_protocol.h"

namespace almanac::supervisor {

struct ReadVerdict {
  std::vector<ShardId> covered{};  ///< The node's shards that have another owner fit for reads.
  std::vector<ShardId> behind{};   ///< Those of them for which its own copy is unfit.
  std::uint64_t id = 0;            ///< A hash of all lists.
  wire::DownMembers down{};        ///< The desk adds these, which are the same for all nodes.
  wire::DeleteGuard guard{};
  std::uint64_t recorded_deletes = 0;  ///< These two are receipts for the request's reports.
  std::vector<ShardId> recorded_damage{};
};

using IncomingCopies = std::map<ShardId, std::set<NodeId>>;

/// The copies that jobs are filling on nodes which do not own them yet. They count as behind,
/// because other nodes can learn of a join before the gateway gets the verdict that follows it.
[[nodiscard]] IncomingCopies FindIncomingCopies(const model::Cluster& cluster);

/// Returns the verdicts of the nodes that are behind in a shard. The nodes in `restarted` count as
/// starting. Those in `unchecked` may have missed writes, and are read only if no owner is fit.
/// `previous` is the last result. Visits every shard group.
[[nodiscard]] std::map<NodeId, ReadVerdict> JudgeReads(
    const fitness::Judge& judge, const std::set<NodeId>& restarted,
    const std::set<NodeId>& unchecked, const std::map<NodeId, ReadVerdict>& previous);

}  // namespace almanac::supervisor
