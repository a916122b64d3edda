// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The state of a data node in the ShardWorld, and the reports that such a node gives.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "datanode/node_observer.h"
#include "model/cluster.h"

namespace almanac::testing::sim {

/// Points are numbers.
using PointSet = std::set<std::uint64_t>;

struct SimCopy {
  PointSet points{};
  PointSet deleted{};         ///< Still in the files, so an upload would revive them.
  bool is_unflushed = false;  ///< A write has reached only the cache of a full node.
  std::uint64_t version = 0;
  std::size_t cached = 0;  ///< Points that are in no file yet.
  Instant written_at{};
  std::uint64_t unindexed = 0;  ///< Points that its index lacks; each is a series.
  /// The values of the points that were overwritten. Values rise, and each point begins with 0.
  std::map<std::uint64_t, std::uint64_t> values{};
  PointSet logged{};    ///< While `cached` is not 0: the points that only its log holds.
  bool is_old = false;  ///< It has come back with an old disk. Only checks may read this.

  [[nodiscard]] std::uint64_t ValueOf(std::uint64_t point) const {
    return values.contains(point) ? values.at(point) : 0;
  }
};

struct SimDataNode {
  bool is_up = true;
  bool is_frozen = false;  ///< While it is not up, calls time out instead of failing.
  bool is_full = false;
  bool rejects_uploads = false;  ///< For another reason.
  bool hides_queues = false;
  unsigned incoming_copies = 0;
  std::optional<Instant> returned_at;              ///< From a crash.
  std::shared_ptr<const model::Cluster> metadata;  ///< What it has installed.
  std::map<ShardId, SimCopy> copies;
  std::set<ShardId> unopened;  ///< Their copies failed to open.
  std::map<std::pair<NodeId, ShardId>, PointSet> queues;
  std::map<std::pair<NodeId, ShardId>, std::uint64_t> drops;  ///< Of queues, which are listed.
  std::uint64_t marker = 0;                                   ///< The epoch on its disk, or 0.
  bool is_identified = true;  ///< The leader has recorded its disk since its start.
};

[[nodiscard]] PointSet Without(const PointSet& points, const PointSet& others);
[[nodiscard]] PointSet PointsOf(const SimDataNode& data_node, ShardId shard);
/// The points that both copies have, with different values.
[[nodiscard]] PointSet DifferingPoints(const SimCopy& a, const SimCopy& b);
[[nodiscard]] datanode::HeldShards HeldBy(NodeId id, const SimDataNode& data_node);
[[nodiscard]] datanode::NodeStatistics StatisticsOf(const SimDataNode& data_node,
                                                    const Clock& clock);
/// An idle connection that closes at the node's next crash. Null while the node is down.
[[nodiscard]] std::unique_ptr<datanode::Connection> LinkTo(const SimDataNode& data_node);

}  // namespace almanac::testing::sim
