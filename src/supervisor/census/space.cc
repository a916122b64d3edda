// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/space.h"

#include <algorithm>
#include <bit>

#include "model/placement/capacity.h"

namespace almanac::supervisor {
namespace {

constexpr std::uint64_t kAmpleFreeBytes = std::uint64_t{10} << 30U;
constexpr std::uint64_t kFreeSpaceSteps = 20;

/// Keeps the four highest bits, so that nodes with nearly the same space count as equal. Never 0.
std::uint64_t CoarseBytes(std::uint64_t bytes) {
  const int dropped = std::max(static_cast<int>(std::bit_width(bytes)) - 4, 0);
  return std::max<std::uint64_t>(bytes >> dropped << dropped, 1);
}

}  // namespace

std::optional<ShardDisk> ShardDiskOf(const CensusReport& report, NodeId node) {
  const DataNodeReport* found = report.Find(node);
  const std::optional<DiskSpace> space = found == nullptr ? std::nullopt : found->disks.front();
  if (!space) return std::nullopt;
  ShardDisk disk{*space, 0};
  for (const DataNodeReport& other : report.nodes) {
    const std::optional<DiskSpace>& theirs = other.disks.front();
    if (!theirs || theirs->file_system != space->file_system) continue;
    ++disk.nodes;
    disk.own_bytes += std::min(other.bytes(), space->size);
  }
  return disk;
}

bool IsFilling(const DiskSpace& space, std::uint64_t own_bytes, std::uint64_t percent,
               std::uint64_t added) {
  if (added > space.free) return true;
  const std::uint64_t left = space.free - added;
  return (space.used() + added) * 100 > space.size * percent &&
         (left < kAmpleFreeBytes || own_bytes + added >= left);
}

std::optional<SpaceForShards> SpaceOf(const CensusReport& report, NodeId node) {
  std::optional<SpaceForShards> space;
  if (const auto disk = ShardDiskOf(report, node)) {
    space = {std::max<std::uint64_t>(disk->space.size / disk->nodes, 1),
             disk->space.free / disk->nodes};
  }
  const auto label = model::DeclaredCapacity(model::PlacementOf(*report.cluster), node);
  const DataNodeReport* found = report.Find(node);
  if (!label || found == nullptr) return space;
  const SpaceForShards declared{*label, *label - std::min(*label, found->bytes())};
  if (!space) return declared;
  return SpaceForShards{std::min(space->size, declared.size), std::min(space->free, declared.free)};
}

std::optional<model::SetFreeSpace> NewFreeSpace(const model::Cluster& cluster,
                                                const CensusReport& report) {
  model::SetFreeSpace command;
  bool is_due = false;
  for (const DataNodeReport& node : report.nodes) {
    const std::uint64_t stored = model::PlacementOf(cluster).MarksOf(node.node.id).free_bytes;
    const auto space = node.disks.front() ? SpaceOf(report, node.node.id) : std::nullopt;
    // A node that is away keeps its figure, but one that has lost its gateway does not.
    const bool is_bare = node.last_contact && !node.gateway_start;
    const std::uint64_t present = space ? CoarseBytes(space->free) : is_bare ? 0 : stored;
    if (present > 0) command.nodes.push_back({node.node.id, present});
    // The exact figure must be well outside the step that the stored one stands for.
    const std::uint64_t slack = space ? space->size / kFreeSpaceSteps : 0;
    is_due = is_due || (present == 0) != (stored == 0) ||
             (space && (space->free + slack < stored || space->free > stored + stored / 8 + slack));
  }
  return is_due ? std::optional(std::move(command)) : std::nullopt;
}

}  // namespace almanac::supervisor
