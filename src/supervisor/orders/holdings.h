// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What would be lost with a data node, and the tasks that prevent it.
//
// Layer: supervisor/orders. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "datanode/data_node_rpc.h"
#include "model/jobs/shard_task.h"
#include "supervisor/fitness/judge.h"

namespace almanac::supervisor {

using HeldShards = std::map<ShardId, datanode::HeldShard>;

/// Only shards of kept groups (IsKept) count.
struct Holdings {
  std::size_t owned = 0;
  /// Shards that have no other running owner with their points.
  std::vector<ShardId> last_copies;
  /// Shards of an unreachable node that may have points which the other running owners lack.
  std::vector<ShardId> doubtful;
  /// Why the node must keep its copies, and what to do. Empty if it may give them all up.
  std::string refusal;
  /// Owned or ownerless but not listed, or listed but not in the metadata. The node's disk may hold
  /// points of them that cannot be merged.
  std::vector<ShardId> unknown;
  /// Listed, but neither owned nor recorded by a job. Only an operator may merge them.
  std::vector<ShardId> strays;
  /// One shard of each group that DeleteDataNode would end, which deletes its files everywhere.
  std::vector<ShardId> in_ending_groups;
  /// For each remaining listed copy, a task that merges and deletes it.
  std::vector<model::ShardTask> tasks;
};

/// `listed` is null if the node did not respond; it is then assumed to hold every shard that it
/// owns. With `only`, it surveys that shard alone, and otherwise visits all groups.
[[nodiscard]] Holdings SurveyHoldings(const fitness::Judge& judge, const model::Node& node,
                                      const HeldShards* listed, std::optional<ShardId> only = {});

/// For each kept shard that has no owner but `node`: the running node with the largest copy, if
/// any.
[[nodiscard]] std::map<ShardId, NodeId> FindSpareCopies(const CensusReport& report,
                                                        const model::Node& node);

/// The task that merges the node's copy into the other owners and deletes it.
[[nodiscard]] model::ShardTask RemovalTask(const model::Node& node, ShardId shard, bool is_owner,
                                           const HeldShards& listed);

}  // namespace almanac::supervisor
