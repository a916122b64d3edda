// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a restore asks of the data nodes besides the uploads.
//
// Layer: backup. Blocking.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "datanode/client.h"
#include "model/cluster.h"

namespace almanac::backup {

struct TargetNode {
  std::string address;
  Result<std::map<ShardId, datanode::HeldShard>> shards;

  /// Null unless the node listed the shard without an error, and with files. It lists none if it
  /// has failed to read the shard's directory.
  [[nodiscard]] const datanode::HeldShard* Find(ShardId shard) const;
};
using TargetNodes = std::map<NodeId, TargetNode>;

/// Asks the data nodes for their shards, in parallel.
[[nodiscard]] TargetNodes ListTargetNodes(const datanode::Client& client,
                                          const std::vector<model::Node>& asked);

/// Creates the shards of current and future groups that no node has yet. A node that creates a
/// shard during an upload stalls all of its writes until the upload is cut. Failures are ignored.
void CreateUpcomingShards(const datanode::Client& client, const model::PublicState& state,
                          const TargetNodes& nodes);

/// If an earlier run's copy has exactly the files' size, makes the node reopen it and returns true.
/// The copy is complete if Find() finds it in a later listing. Fails if the node hangs.
[[nodiscard]] Result<bool> ReopenIfLoaded(const datanode::Client& client, const TargetNode& node,
                                          ShardId shard, std::uint64_t tsm_bytes);

/// kUnknownOutcome. Remove no copy from such a node: the request would wait for an hour.
[[nodiscard]] Error HungNode(const std::string& address, const Error& timeout);

}  // namespace almanac::backup
