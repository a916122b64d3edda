// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a data node or a meta server may stop for maintenance.
//
// Layer: server/maintenance. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "model/jobs/shard_jobs.h"
#include "supervisor/fitness/judge.h"

namespace almanac::server {

enum class ObstacleKind : std::uint8_t {
  kNoEvidence,    ///< A running node has not listed its shards or its queues since the request.
  kCatchingUp,    ///< The node has returned from an outage, and still lacks points.
  kLastReplica,   ///< A replicated shard has no complete replica on another node.
  kJob,           ///< A job, a restore or a change of the membership depends on the node.
  kOwnQueues,     ///< The node's handoff queues hold points for other nodes.
  kNotReady,      ///< After maintenance: the node does not get clients yet.
  kConcurrent,    ///< Another node entered maintenance during the check.
  kQueries,       ///< The node runs the continuous queries, or a run may be reading it.
  kUnreplicated,  ///< The node is the only owner of a shard.
  kQuorum,        ///< Too few other voters are running.
  kFewVoters,     ///< The cluster has so few voters that it needs all of them.
};
/// Returns the code that the API reports, such as "no-evidence" or "catching-up".
[[nodiscard]] std::string_view Name(ObstacleKind kind);

struct StopObstacle {
  ObstacleKind kind = ObstacleKind::kNoEvidence;
  std::string text;
  /// It lasts until the operator changes the cluster or a setting, so waiting cannot help.
  bool is_permanent = false;

  /// Whether it is an outage that the operator may accept with -force.
  [[nodiscard]] bool is_outage() const { return kind >= ObstacleKind::kUnreplicated; }
};
using StopObstacles = std::vector<StopObstacle>;

/// Whether an unfinished task of the job reads or writes a copy on the node.
[[nodiscard]] bool JobNeedsNode(const model::Cluster& cluster, const model::ShardJob& job,
                                NodeId node);

/// Returns the reasons why the data node must not stop now. `node` must be in the census. The judge
/// must take only listings and statistics from after the request. It visits every shard group.
[[nodiscard]] StopObstacles CheckDataNodeStop(const supervisor::fitness::Judge& judge, NodeId node);

/// Reports the handoff queues that the node is still delivering. These drain only after clients
/// stop writing to the node, so CheckDataNodeStop() ignores them. It reports only the queues whose
/// target is down or hung.
[[nodiscard]] StopObstacles CheckOwnQueues(const supervisor::fitness::Judge& judge, NodeId node);

/// Counts the node's handoff queues that it will remove by itself once they are delivered. If it
/// restarts first, it never removes them, and fails its next write to each of their shards.
[[nodiscard]] std::size_t CountRemovableQueues(const supervisor::DataNodeReport& node);

struct VoterFact {
  NodeId node;
  std::string http_address;
  bool is_current = false;    ///< It responds, and has every committed entry.
  std::string maintenance{};  ///< fitness::DescribeMaintenance(), or empty without one.

  [[nodiscard]] bool is_dependable() const { return is_current && maintenance.empty(); }
};

/// Returns the reasons why the meta server must not stop now. `node` need not be a voter.
[[nodiscard]] StopObstacles CheckServerStop(const std::vector<VoterFact>& voters, NodeId node);

}  // namespace almanac::server
