// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/disk_identity.h"

#include <algorithm>

#include "datanode/marker.h"
#include "model/conditions/evidence.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {
namespace {

// From its lowest bits, an epoch has 12 random bits, 24 bits of generation, and 26 bits of family,
// which all disks of a node share.
constexpr unsigned kGenerationShift = 12;
constexpr unsigned kFamilyShift = 36;
constexpr std::uint64_t kFamilies = std::uint64_t{1} << 26U;
/// A recovery of the metadata is unlikely to go back by exactly this many starts of a node. If it
/// does, the node's disk counts as old.
constexpr std::uint64_t kGenerationsPerChange = 256;

std::uint64_t FamilyOf(std::uint64_t epoch) { return epoch >> kFamilyShift; }
/// The result includes the family's bits, so compare it only between epochs of one node.
std::uint64_t GenerationOf(std::uint64_t epoch) { return epoch >> kGenerationShift; }

}  // namespace

std::uint64_t NextEpoch(std::uint64_t recorded, std::uint64_t random) {
  const std::uint64_t last =
      recorded != 0 ? recorded : FamilyOf(random) % kFamilies << kFamilyShift;
  return (GenerationOf(last) + 1) << kGenerationShift | random % (1U << kGenerationShift);
}

std::uint64_t EpochOfChangedDisk(std::uint64_t recorded, std::uint64_t random) {
  return NextEpoch(recorded, random) + ((kGenerationsPerChange - 1) << kGenerationShift);
}

std::uint64_t FindHiddenMarker(std::uint64_t recorded, const ShardListing& listing) {
  // Markers that only await their removal have the generations just before the recorded one.
  std::uint64_t generation = GenerationOf(recorded);
  for (auto marker = listing.markers.rbegin(); marker != listing.markers.rend(); ++marker) {
    const std::uint64_t epoch = datanode::EpochOf(marker->shard);
    if (FamilyOf(epoch) != FamilyOf(recorded)) continue;
    if (GenerationOf(epoch) + 1 < generation) return epoch;
    generation = std::min(generation, GenerationOf(epoch));
  }
  return 0;
}

std::uint64_t RecordedEpoch(const model::Cluster& cluster, NodeId node) {
  const model::NodeDisk* disk = model::DisksOf(cluster).Find(node);
  return disk == nullptr ? 0 : disk->epoch;
}

DiskFinding IdentifyDisk(std::uint64_t recorded, const ShardListing& listing,
                         std::optional<WallTime> started) {
  using enum model::DiskKind;
  if (recorded == 0) return {};
  std::uint64_t earlier = 0;
  bool has_later = false;
  bool has_foreign = false;
  for (const ListedCopy& marker : listing.markers) {
    const std::uint64_t epoch = datanode::EpochOf(marker.shard);
    // Creating a marker leaves a few bytes in its write-ahead log, so an empty marker means that
    // the logs were lost.
    if (epoch == recorded) {
      return {marker.bytes == 0 && !marker.has_error ? kLostLog : kSame, epoch, recorded};
    }
    if (FamilyOf(epoch) != FamilyOf(recorded)) {
      has_foreign = true;
    } else if (GenerationOf(epoch) > GenerationOf(recorded)) {
      // A leader that has found another disk may have failed before it could record that.
      if (GenerationOf(epoch) != GenerationOf(recorded) + kGenerationsPerChange) has_later = true;
    } else {
      earlier = std::max(earlier, epoch);
    }
  }
  if (earlier != 0) return {kOld, earlier, recorded};
  if (has_foreign) return {kForeign, 0, recorded};
  const bool has_older_files = std::ranges::any_of(listing.copies, [&](const ListedCopy& copy) {
    return copy.has_points() && (!started || copy.modified_at < started->unix_nanos);
  });
  if (!has_older_files) return {kNew, 0, recorded};
  // If the disk has a later epoch than the recorded one, the disk is the same and the metadata was
  // rolled back, as in a recovery.
  return {has_later ? kSame : kOld, 0, recorded};
}

bool HasUnrecordedDisk(const model::Cluster& cluster, const DataNodeReport& node) {
  return node.listing && node.listing->disk.kind >= model::DiskKind::kNew &&
         node.listing->disk.recorded == RecordedEpoch(cluster, node.node.id);
}

bool IsDisplaced(const model::Cluster& cluster, const DataNodeReport& node, ShardId shard) {
  return model::DisksOf(cluster).IsDisplaced(shard, node.node.id) ||
         HasUnrecordedDisk(cluster, node);
}

bool HasDisplacedOwner(const CensusReport& report, const model::Shard& shard) {
  for (const model::ShardOwner& owner : shard.owners) {
    const DataNodeReport* node = report.Find(owner.node_id);
    if (node != nullptr && IsDisplaced(*report.cluster, *node, shard.id)) return true;
  }
  return false;
}

datanode::FileHistory HistoryOfFiles(const model::Cluster& cluster, NodeId node, ShardId shard) {
  const model::NodeDisk* disk = model::DisksOf(cluster).Find(node);
  if (disk == nullptr) return {};
  return {disk->started, std::ranges::binary_search(disk->flushed, shard),
          std::ranges::binary_search(disk->unloaded, shard)};
}

bool HasLostLogSince(const model::Cluster& cluster, NodeId node, ShardId shard, std::int64_t time) {
  const model::NodeDisk* disk = model::DisksOf(cluster).Find(node);
  return disk != nullptr && shard <= disk->log_lost_shard && disk->log_lost_at > time;
}

bool HasLostLogSince(const model::Cluster& cluster, NodeId node, ShardId shard,
                     const model::ShardVerdict* verdict) {
  const model::NodeDisk* disk = model::DisksOf(cluster).Find(node);
  if (disk == nullptr || shard > disk->log_lost_shard) return false;
  return verdict == nullptr ||
         model::IsLogLostAfter(*disk, verdict->disks_as_of, verdict->compared_at);
}

}  // namespace almanac::supervisor
