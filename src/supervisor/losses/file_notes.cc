// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/file_notes.h"

#include <algorithm>

#include <iterator>
#include <utility>
#include "datanode/copy_signs.h"

namespace almanac::supervisor {

FileRecord FileRecord::Of(const model::NodeDisk& disk) {
  return {disk.epoch, disk.changed_in, disk.started,
          std::set(disk.flushed.begin(), disk.flushed.end()),
          std::set(disk.unloaded.begin(), disk.unloaded.end())};
}

bool FileRecord::IsCurrent(const model::Cluster& cluster, NodeId node) const {
  const model::NodeDisk* disk = model::DisksOf(cluster).Find(node);
  return disk != nullptr && disk->changed_in == changed_in;
}

void FileRecord::Update(const datanode::NodeStatistics& statistics) {
  const FileRecord before = std::exchange(*this, {epoch, changed_in, StartOf(statistics)});
  for (const ShardId shard : before.flushed) {
    const bool was_unloaded = before.unloaded.contains(shard);
    // If a copy shows no files after two starts in a row, it really has none: a DELETE has removed
    // them without the leader noticing.
    if (was_unloaded && started != before.started) continue;
    if (HasUnloadedFiles({before.started, true, was_unloaded}, statistics, shard)) {
      unloaded.insert(shard);
    }
  }
  flushed = unloaded;
  for (const auto& [shard, counters] : statistics.shards) {
    if (counters.files > 0 && !counters.is_internal) flushed.insert(shard);
  }
}

std::optional<model::NoteFiles> FileRecord::ChangeOf(const model::NodeDisk& disk) const {
  model::NoteFiles notes{disk.node, disk.epoch, started};
  std::ranges::set_difference(flushed, disk.flushed, std::back_inserter(notes.added));
  std::ranges::set_difference(disk.flushed, flushed, std::back_inserter(notes.removed));
  notes.unloaded.assign(unloaded.begin(), unloaded.end());
  const bool is_same = started == disk.started && notes.added.empty() && notes.removed.empty() &&
                       notes.unloaded == disk.unloaded;
  return is_same || started == 0 ? std::nullopt : std::optional(std::move(notes));
}

bool MayHaveNewFiles(const FileRecord& files, const ShardListing& listing,
                     const datanode::NodeStatistics& statistics) {
  return std::ranges::any_of(listing.copies, [&](const ListedCopy& copy) {
    if (!copy.has_points() || files.flushed.contains(copy.shard)) return false;
    const datanode::ShardCounters* counters = statistics.Find(copy.shard);
    return counters == nullptr ||
           (counters->files == 0 &&
            (copy.bytes < counters->log_bytes || (!copy.is_hot && counters->cache_bytes > 0)));
  });
}

}  // namespace almanac::supervisor
