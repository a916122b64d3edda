// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a data node or a meta server may stop for maintenance.
//
// Layer: server/maintenance. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "server/census/census_report.h"

namespace almanac::server {

enum class ObstacleKind : std::uint8_t {
  kNoEvidence,    ///< A running node has not listed its shards or its queues since the request.
  kCatchingUp,    ///< The node has returned from an outage, and still lacks points.
  kLastReplica,   ///< A replicated shard has no complete replica on another node.
  kJob,           ///< A job, a restore or a change of the membership depends on the node.
  kOwnQueues,     ///< The node's handoff queues hold points for other nodes.
  kNotReady,      ///< After maintenance: the node does not get clients yet.
  kConcurrent,    ///< Another node entered maintenance during the check.
  kUnreplicated,  ///< The node is the only owner of a shard.
  kQuorum,        ///< Too few other voters are running.
  kFewVoters,     ///< The cluster has so few voters that it needs all of them.
};
/// Returns the code that the API reports, such as "no-evidence" or "catching-up".
[[nodiscard]] std::string_view Name(ObstacleKind kind);

struct StopObstacle {
  ObstacleKind kind = ObstacleKind::kNoEvidence;
  std::string text;

  /// Whether it is an outage that the operator may accept with -force.
  [[nodiscard]] bool is_outage() const { return kind >= ObstacleKind::kUnreplicated; }
  /// Whether it lasts until the operator changes the cluster, so that waiting cannot help.
  [[nodiscard]] bool is_permanent() const {
    return kind == ObstacleKind::kUnreplicated || kind == ObstacleKind::kFewVoters;
  }
};
using StopObstacles = std::vector<StopObstacle>;

struct DataStopFacts {
  const CensusReport& census;
  const model::Cluster& cluster;  ///< At least as new as the census's own metadata.
  std::set<NodeId> in_maintenance;
  Instant asked_at;  ///< Listings and statistics from before this time are ignored.
  WallTime now;
};

/// Returns the reasons why the data node must not stop now. `node` must be in the census. It visits
/// every shard group.
[[nodiscard]] StopObstacles CheckDataNodeStop(const DataStopFacts& facts, NodeId node);

/// Reports the handoff queues that the node is still delivering. These drain only after clients
/// stop writing to the node, so CheckDataNodeStop() ignores them. It reports only the queues whose
/// target is down or hung.
[[nodiscard]] StopObstacles CheckOwnQueues(const CensusReport& census, NodeId node);

struct VoterFact {
  NodeId node;
  std::string http_address;
  bool is_current = false;  ///< It responds, and has every committed entry.
  bool is_in_maintenance = false;

  [[nodiscard]] bool is_dependable() const { return is_current && !is_in_maintenance; }
};

/// Returns the reasons why the meta server must not stop now. `node` need not be a voter.
[[nodiscard]] StopObstacles CheckServerStop(const std::vector<VoterFact>& voters, NodeId node);

}  // namespace almanac::server
