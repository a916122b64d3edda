// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How a new shard group is cut: its time range, how many shards it has and who owns them.
//
// Layer: model. Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "model/node.h"
#include "model/placement/placement.h"
#include "model/shard_group.h"

namespace almanac::model {

/// [start, end) in Unix nanoseconds.
struct TimeRange {
  UnixNanos start = 0;
  UnixNanos end = 0;
  friend bool operator==(const TimeRange&, const TimeRange&) = default;
};

/// The largest time that a point may have; an end beyond it becomes kMaxTime.
inline constexpr UnixNanos kMaxPointTime = kMaxTime - 1;

/// The aligned range of that duration around `time`: multiples count from year 1, so that weeks
/// start on Mondays. What falls below the 64-bit range is clamped to its minimum. Without a
/// positive duration: start == time.
[[nodiscard]] TimeRange AlignedRange(UnixNanos time, std::int64_t duration);

/// The part of `range` that holds `time` and no live group. No live group may cover `time`.
[[nodiscard]] TimeRange FreeRangeAround(const ShardGroups& groups, UnixNanos time, TimeRange range);

/// Replicas of a shard, given what the policy asks for and how many data nodes (at least one) there
/// are.
[[nodiscard]] std::size_t ReplicaCount(std::uint32_t replica_n, std::size_t data_nodes);

/// The fewest shards over which that many replicas spread evenly.
[[nodiscard]] std::size_t ShardCount(std::size_t replicas, std::size_t data_nodes);

/// Those of `nodes` that new shards are placed on: without `silent`, where the others are enough
/// for so many replicas.
[[nodiscard]] std::vector<Node> NodesForNewShards(const std::vector<Node>& nodes,
                                                  std::size_t replicas,
                                                  const std::vector<NodeId>& silent);

/// Owners for `shards` shards: consecutive nodes in stored order, from place `cursor` on and
/// around.
[[nodiscard]] std::vector<ShardOwners> SpreadOwners(const std::vector<Node>& nodes,
                                                    std::size_t shards, std::size_t replicas,
                                                    std::size_t cursor);

/// `nodes` without those that are draining. If all are, writes still need a place, so all stay.
[[nodiscard]] std::vector<Node> WithoutDraining(const std::vector<Node>& nodes,
                                                const Placement& placement);

/// Like SpreadOwners, but the replicas of a shard go to as many zones as possible. Equal to
/// SpreadOwners if no node has a zone.
[[nodiscard]] std::vector<ShardOwners> SpreadOverZones(const std::vector<Node>& nodes,
                                                       std::size_t shards, std::size_t replicas,
                                                       std::size_t cursor,
                                                       const Placement& placement);

}  // namespace almanac::model
