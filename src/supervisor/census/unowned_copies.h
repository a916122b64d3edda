// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Copies of shards on nodes that do not own them. No query reads such a copy.
//
// Layer: supervisor/census. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "model/cluster.h"
#include "model/jobs/shard_task.h"

namespace almanac::supervisor {

struct CensusReport;
struct ShardListing;

struct UnownedCopy {
  ShardId shard;
  std::uint64_t bytes = 0;
  std::optional<model::CopyOrigin> origin;  ///< Nothing: no job has recorded it.
  bool is_in_metadata = true;
  /// The identity check found it damaged, or another shard's. Only the leader knows this.
  bool is_refused = false;

  /// Only an operator may merge a stray. The sweep deletes a kSurplus copy if the owners have all
  /// its values, and leaves all other strays alone.
  [[nodiscard]] bool is_stray() const { return !origin || *origin == model::CopyOrigin::kSurplus; }
  [[nodiscard]] bool can_be_merged() const { return is_in_metadata && !is_refused; }
  friend bool operator==(const UnownedCopy&, const UnownedCopy&) = default;
};

/// Omits copies that a job or a restore works on, those whose points no longer matter (IsKept), and
/// those of ownerless shards, which the leader adopts. A copy must be unowned both in `cluster` and
/// at the time of the listing. By rising shard id.
[[nodiscard]] std::vector<UnownedCopy> FindUnownedCopies(const model::Cluster& cluster, NodeId node,
                                                         const ShardListing& listing);

/// "a:8088 holds stray copies of shards 1, 2, which no query reads"; empty without any.
[[nodiscard]] std::string DescribeStrays(const std::string& address,
                                         const std::vector<UnownedCopy>& copies);
/// Complete commands for a node's strays: one merges those that can be merged, and one deletes the
/// others. Each names at most 200 shards, and is empty if it has nothing to do.
[[nodiscard]] std::string StrayMergeCommand(const std::string& address,
                                            const std::vector<UnownedCopy>& copies);
[[nodiscard]] std::string StrayDeleteCommand(const std::string& address,
                                             const std::vector<UnownedCopy>& copies);
/// The same as prose, with the consequences.
[[nodiscard]] std::string AdviseOnStrays(const std::string& address,
                                         const std::vector<UnownedCopy>& copies);
/// A warning that the strays which match no shard may hold wanted points. Empty without any.
[[nodiscard]] std::string WarnOfNewerCopies(const std::vector<UnownedCopy>& copies);
/// A warning with its remedy if the cluster has yet to hand out the id of a copy, and otherwise an
/// empty text. A node serves its existing files for a new shard with that id, in any database.
[[nodiscard]] std::string WarnOfRepeatingIds(const model::Cluster& cluster,
                                             const std::vector<UnownedCopy>& copies);
/// For each running node, the command that merges its copies of the unavailable shards that an
/// owner lacks. It includes recorded copies, which would otherwise wait for the sweep.
[[nodiscard]] std::vector<std::string> RescueCommands(const CensusReport& report);

/// "shard 1", "shards 1, 2", or the first 20 and how many more there are.
[[nodiscard]] std::string NameShards(const std::vector<ShardId>& shards);

/// Whether an owner is a data node of the cluster.
[[nodiscard]] bool HasRegisteredOwner(const model::Cluster& cluster,
                                      const model::ShardOwners& owners);

}  // namespace almanac::supervisor
