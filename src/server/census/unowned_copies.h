// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Copies of shards on nodes that do not own them. No query reads such a copy.
//
// Layer: server/census. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "model/cluster.h"
#include "model/shard_task.h"

namespace almanac::server {

struct ShardListing;

struct UnownedCopy {
  ShardId shard;
  std::uint64_t bytes = 0;
  std::optional<model::CopyOrigin> origin;  ///< Nothing: no job has recorded it.

  /// The sweep leaves it alone, so only an operator can merge or delete it.
  [[nodiscard]] bool is_stray() const { return !origin || *origin == model::CopyOrigin::kSurplus; }
};

/// Omits copies that a job or a restore works on, those whose points no longer matter (IsKept), and
/// those of ownerless shards, which the leader adopts. A copy must be unowned both in `cluster` and
/// at the time of the listing.
[[nodiscard]] std::vector<UnownedCopy> FindUnownedCopies(const model::Cluster& cluster, NodeId node,
                                                         const ShardListing& listing, WallTime now);

/// "a:8088 holds 2 stray copies (shards 1, 2) that no query reads"; empty without any.
[[nodiscard]] std::string DescribeStrays(const std::string& address,
                                         const std::vector<UnownedCopy>& copies);
/// The commands that list, merge and delete them.
[[nodiscard]] std::string StrayCommands(const std::string& address);

/// "shard 1", "shards 1, 2", or the first 20 and how many more there are.
[[nodiscard]] std::string NameShards(const std::vector<ShardId>& shards);

/// Whether an owner is a data node of the cluster.
[[nodiscard]] bool HasRegisteredOwner(const model::Cluster& cluster,
                                      const model::ShardOwners& owners);

}  // namespace almanac::server
