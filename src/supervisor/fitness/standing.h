// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Derives from the conditions of a shard's copies how healthy the shard is, and whether it stays
// available without one of its owners.
//
// Layer: supervisor/fitness. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "supervisor/fitness/judge.h"

namespace almanac::supervisor::fitness {

/// Returns the shard's health and the state of each owner. `shard` may come from newer metadata
/// than the census.
[[nodiscard]] ShardStanding Classify(const Judge& judge, const model::Shard& shard,
                                     std::uint32_t replica_n);

/// Classifies every shard of `report.cluster`. It visits every shard group.
[[nodiscard]] ShardTally TallyShards(const CensusReport& report);
/// For CensusEnvironment::tally. It returns the tally of `last` if nothing in it can have changed.
[[nodiscard]] std::shared_ptr<const ShardTally> UpdateTally(const CensusReport& last,
                                                            const CensusReport& next);

/// Collects the shards that depend on one node, because no other owner is fit. Thread-compatible.
/// The judge must outlive this object.
class DependentShards {
 public:
  explicit DependentShards(const Judge& judge) : judge_(judge) {}

  /// The caller must first remove the node's own copy from `shard`. Returns whether a remaining
  /// copy is fit for `purpose`. If copies remain and none is fit, the shard is recorded for
  /// Explain().
  bool Check(const JudgedShard& shard, Purpose purpose);

  /// Returns one message for each cause, up to a limit. Each message names the shards between
  /// `before` and `after`, and then gives the cause and its remedy.
  [[nodiscard]] std::vector<std::string> Explain(const std::string& before,
                                                 const std::string& after) const;

 private:
  struct Group {
    std::vector<ShardId> shards;
    std::string remedy;
    bool is_remedy_per_shard = false;
  };

  const Judge& judge_;
  std::map<std::string, Group> by_cause_;
};

/// Returns the reason why truncating the shard groups at `at` would make working queries hang, or
/// an empty string if it would not. The new groups of a spread database have shards on every node
/// that is not draining.
[[nodiscard]] std::string WhyNotTruncate(const Judge& judge, const std::set<ShardGroupId>& groups);

/// Describes a node's maintenance, as in "a:8088 is in maintenance until 2027-01-01T10:00:00Z,
/// marked by user:ann from 10.0.0.7". The node may be a meta server.
[[nodiscard]] std::string DescribeMaintenance(const model::Cluster& cluster, NodeId node,
                                              const std::string& address);

}  // namespace almanac::supervisor::fitness
