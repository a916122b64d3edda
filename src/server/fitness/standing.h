// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the conditions of its copies mean for a shard: its health, and whether it can do without one
// of its owners.
//
// Layer: server/fitness. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/fitness/judge.h"

namespace almanac::server::fitness {

/// `shard` may come from newer metadata.
[[nodiscard]] ShardStanding Classify(const Judge& judge, const model::Shard& shard,
                                     std::uint32_t replica_n);

/// Classifies every shard of `report.cluster`. A pass over all groups.
[[nodiscard]] ShardTally TallyShards(const CensusReport& report);
/// For CensusEnvironment::tally. It returns the tally of `last` if nothing in it can have changed.
[[nodiscard]] std::shared_ptr<const ShardTally> UpdateTally(const CensusReport& last,
                                                            const CensusReport& next);

/// Collects the shards that cannot do without a node, because no other owner is fit.
/// Thread-compatible. The judge outlives it.
class Exposure {
 public:
  explicit Exposure(const Judge& judge) : judge_(judge) {}

  /// `shard` must be without the node's own copy. Returns whether one of its copies is fit for
  /// `purpose`. If it has copies and none is, it records the shard.
  bool Check(const JudgedShard& shard, Purpose purpose);

  /// One text for each cause, up to a limit. It names the shards between `before` and `after`, and
  /// then gives the cause and its remedy.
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

/// Why truncating at `at` would make queries hang that work now; empty if it would not. The new
/// groups of a spread database have shards on every node that is not draining.
[[nodiscard]] std::string WhyNotTruncate(const Judge& judge, model::UnixNanos at);

/// As in "a:8088 is in maintenance until 2027-01-01T10:00:00Z, marked by user:ann from 10.0.0.7".
/// The node may be a meta server.
[[nodiscard]] std::string DescribeMark(const model::Cluster& cluster, NodeId node,
                                       const std::string& address);

}  // namespace almanac::server::fitness
