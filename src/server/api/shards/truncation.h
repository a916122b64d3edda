// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which shard groups `truncate-shards` cuts. A point that is written again after a cut can appear
// twice (docs/data_nodes.md), so it cuts only where that changes something.
//
// Layer: server/api. Pure.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "model/cluster.h"
#include "model/commands.h"
#include "supervisor/census/census_report.h"

namespace almanac::server {

struct TruncationOrder {
  model::UnixNanos at = 0;
  std::string database;  ///< Empty: all.
  bool is_forced = false;
  std::vector<NodeId> silent_nodes;  ///< New groups avoid them.
};

struct TruncationPlan {
  model::UnixNanos at = 0;
  std::set<ShardGroupId> groups{};
  bool cuts_all = false;
  std::string refusal{};
  std::string warning{};

  [[nodiscard]] model::Command ToCommand() const;
};

/// It visits all shard groups.
[[nodiscard]] TruncationPlan PlanTruncation(const std::shared_ptr<const model::Cluster>& cluster,
                                            const supervisor::CensusReport& report,
                                            const TruncationOrder& order);

}  // namespace almanac::server
