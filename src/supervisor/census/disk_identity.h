// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Determines which disk a data node runs on, and whether the copies on that disk are valid. The
// size that a node lists for a shard cannot show a change of disk, because it also falls after a
// delete, a flush or a compaction.
//
// The leader identifies a disk by a number, the *epoch*. It creates a tiny shard, the *marker*,
// whose id contains the epoch, and records the epoch in the replicated state
// (model/conditions/disks.h). An epoch has three parts: a random number that all disks of one node
// share (the *family*), a generation that rises with each new marker, and a random number that
// distinguishes markers which a leader has created but not recorded.
//
// Layer: supervisor/census. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "datanode/copy_signs.h"
#include "model/cluster.h"
#include "model/conditions/disks.h"
#include "model/conditions/observation_commands.h"

namespace almanac::supervisor {

struct CensusReport;
struct DataNodeReport;
struct ShardListing;

struct DiskFinding {
  model::DiskKind kind = model::DiskKind::kSame;
  std::uint64_t shown = 0;     ///< The epoch that identifies the disk; 0 if it has none.
  std::uint64_t recorded = 0;  ///< The epoch with which it was compared; 0 if there was none.
};

/// Returns the epoch that follows `recorded`. Pass 0 for a node that has no epoch yet.
[[nodiscard]] std::uint64_t NextEpoch(std::uint64_t recorded, std::uint64_t random);
/// The first epoch after a change of disk. It skips many generations, so that IdentifyDisk() knows
/// its marker if the leader fails to record it. FindHiddenMarker() also needs that gap.
[[nodiscard]] std::uint64_t EpochOfChangedDisk(std::uint64_t recorded, std::uint64_t random);
/// A disk also looks new if its marker and all its copies fail to open. If `listing` now has such a
/// marker, from before the skipped generations, returns its epoch; otherwise 0.
[[nodiscard]] std::uint64_t FindHiddenMarker(std::uint64_t recorded, const ShardListing& listing);
/// Returns 0 if the leader has not recorded any disk of the node yet.
[[nodiscard]] std::uint64_t RecordedEpoch(const model::Cluster& cluster, NodeId node);

/// Compares the markers in `listing` with the `recorded` epoch. `started` is when the node's
/// process started, by its own clock. If that is unknown, every file with points is assumed to be
/// older than the process.
[[nodiscard]] DiskFinding IdentifyDisk(std::uint64_t recorded, const ShardListing& listing,
                                       std::optional<WallTime> started);

/// Returns whether the node's listing shows a change of disk that the leader has not recorded yet.
[[nodiscard]] bool HasUnrecordedDisk(const model::Cluster& cluster, const DataNodeReport& node);

/// Returns whether the node's points of the shard are on a disk that it no longer uses. Status,
/// verification, refills and readiness all use this test.
[[nodiscard]] bool IsDisplaced(const model::Cluster& cluster, const DataNodeReport& node,
                               ShardId shard);
[[nodiscard]] bool HasDisplacedOwner(const CensusReport& report, const model::Shard& shard);

/// What the leader has recorded about the files of that copy.
[[nodiscard]] datanode::FileHistory HistoryOfFiles(const model::Cluster& cluster, NodeId node,
                                                   ShardId shard);

/// Whether the node lost its write-ahead logs after `time`, and the shard existed at that loss.
[[nodiscard]] bool HasLostLogSince(const model::Cluster& cluster, NodeId node, ShardId shard,
                                   std::int64_t time);
/// The same for the start of the comparison that gave `verdict`, or for any time if that is null.
[[nodiscard]] bool HasLostLogSince(const model::Cluster& cluster, NodeId node, ShardId shard,
                                   const model::ShardVerdict* verdict);

}  // namespace almanac::supervisor
