// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which shards and nodes a delete concerns, and what stands in its way.
//
// Layer: supervisor/deletes. Pure.
#pragma once

#include <string>
#include <vector>

#include "influxql/deletes.h"
#include "supervisor/fitness/judge.h"
#include "wire/delete_orders.h"

namespace almanac::supervisor::deletes {

/// The live shards of the database that can have points of those times, sorted.
[[nodiscard]] std::vector<ShardId> ShardsIn(const model::Database& database, std::int64_t first,
                                            std::int64_t last);

/// Whether the node owns the shard, or has a copy of it that a job will merge into the owners.
[[nodiscard]] bool HasCopy(const model::Cluster& cluster, ShardId shard, NodeId node);

[[nodiscard]] bool IsRunning(const DataNodeReport& node);

/// Why not every owner of the shards can run a delete, and what ends that; empty if all can.
[[nodiscard]] std::string WhyNotAllOwners(const fitness::Judge& judge,
                                          const std::vector<ShardId>& shards);
/// The same for all that a delete up to the time `last` must wait for, as far as the leader knows.
[[nodiscard]] std::string FindObstacle(const fitness::Judge& judge,
                                       const std::vector<ShardId>& shards, std::int64_t last);

/// Whether a new listing of the nodes' shards could end the first of those obstacles.
[[nodiscard]] bool MayRestOnOldListing(const fitness::Judge& judge,
                                       const std::vector<ShardId>& shards, Instant now);

/// The order that opens the node's session, without its id. A shard that the metadata lacks has
/// no policy in it.
[[nodiscard]] wire::DeleteOrder OpeningFor(const model::Cluster& cluster, NodeId node,
                                           const std::string& database,
                                           const std::vector<ShardId>& shards);

/// The entry for the statement, without its id. Its event has no value of a tag.
[[nodiscard]] model::BeginDelete EntryFor(const influxql::Delete& statement,
                                          const std::string& database, std::vector<ShardId> shards);

}  // namespace almanac::supervisor::deletes
