// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What follows from the disks that gateways report. Nodes can share a file system, whose space then
// counts once.
//
// Layer: supervisor/census. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "model/jobs/shard_commands.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// The file system of a node's shards.
struct ShardDisk {
  DiskSpace space;
  std::uint64_t nodes = 1;      ///< How many keep their shards there.
  std::uint64_t own_bytes = 0;  ///< The shards of all those.
};

/// Nothing if the node's gateway reports none.
[[nodiscard]] std::optional<ShardDisk> ShardDiskOf(const CensusReport& report, NodeId node);

/// Whether the disk, with `added` more bytes, is fuller than `percent`, and that matters. It does
/// not if much space is left, and the cluster's own files are too small to fill it.
[[nodiscard]] bool IsFilling(const DiskSpace& space, std::uint64_t own_bytes, std::uint64_t percent,
                             std::uint64_t added = 0);

/// The node's part of its disk's size and free space, within its label `capacity`.
struct SpaceForShards {
  std::uint64_t size = 0;
  std::uint64_t free = 0;
};
/// Nothing if neither the disk nor a label is known.
[[nodiscard]] std::optional<SpaceForShards> SpaceOf(const CensusReport& report, NodeId node);

/// The command that brings the figures in `cluster` up to date. Nothing while each is within a
/// twentieth of its disk, so that compactions rarely cause an entry.
[[nodiscard]] std::optional<model::SetFreeSpace> NewFreeSpace(const model::Cluster& cluster,
                                                              const CensusReport& report);

}  // namespace almanac::supervisor
