// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells which disk a data node runs on, and whether a copy on it counts. A listed size cannot tell:
// it also falls after a delete, a flush or a compaction.
//
// The leader names a disk by an *epoch*. It creates an empty shard, the *marker*, whose id holds
// the epoch, and records the epoch in the replicated state (model/disks.h). An epoch has three
// parts: a random number that all disks of one node share, a generation that rises with each new
// marker, and a random number that tells apart the markers which a leader has created but not
// recorded.
//
// Layer: server/census. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "model/cluster.h"
#include "model/disks.h"

namespace almanac::server {

struct CensusReport;
struct DataNodeReport;
struct ShardListing;

struct DiskFinding {
  model::DiskKind kind = model::DiskKind::kSame;
  std::uint64_t shown = 0;     ///< The epoch that identifies the disk; 0 if it has none.
  std::uint64_t recorded = 0;  ///< The epoch with which it was compared; 0 if there was none.
};

/// The epoch that follows `recorded`, which is 0 for a node that has none.
[[nodiscard]] std::uint64_t NextEpoch(std::uint64_t recorded, std::uint64_t random);
/// 0 if no disk of the node was marked yet.
[[nodiscard]] std::uint64_t RecordedEpoch(const model::Cluster& cluster, NodeId node);

/// `started` is the start of the node's process, by its own clock. If that is unknown, every file
/// with points counts as older.
[[nodiscard]] DiskFinding IdentifyDisk(std::uint64_t recorded, const ShardListing& listing,
                                       std::optional<WallTime> started);

/// Whether the node's listing shows another disk, which the leader has yet to record.
[[nodiscard]] bool HasUnrecordedDisk(const model::Cluster& cluster, const DataNodeReport& node);

/// Whether the node runs on another disk than the one that holds its points of the shard. Status,
/// verification, refills and readiness all judge a copy by this.
[[nodiscard]] bool IsDisplaced(const model::Cluster& cluster, const DataNodeReport& node,
                               ShardId shard);
[[nodiscard]] bool HasDisplacedOwner(const CensusReport& report, const model::Shard& shard);

/// Whether the node has lost its write-ahead logs after `time`, when the shard already existed.
[[nodiscard]] bool HasLostLogSince(const model::Cluster& cluster, NodeId node, ShardId shard,
                                   std::int64_t time);

}  // namespace almanac::server
