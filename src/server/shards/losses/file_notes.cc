// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/losses/file_notes.h"

#include <algorithm>

#include "datanode/copy_signs.h"

namespace almanac::server {

std::optional<model::NoteFiles> PlanFileNotes(const model::NodeDisk& disk,
                                              const datanode::NodeStatistics& statistics) {
  model::NoteFiles notes{disk.node, disk.epoch, StartOf(statistics)};
  if (!statistics.is_listed() || notes.started == 0) return std::nullopt;
  const bool is_new_process = notes.started != disk.started;
  for (const ShardId shard : disk.flushed) {
    const bool was_unloaded = std::ranges::binary_search(disk.unloaded, shard);
    // If a copy shows no files after two starts in a row, it really has none: a DELETE has removed
    // them without the leader noticing.
    if (!(is_new_process && was_unloaded) &&
        HasUnloadedFiles({disk.started, true, was_unloaded}, statistics, shard)) {
      notes.unloaded.push_back(shard);
    } else if (const auto* counters = statistics.Find(shard);
               counters == nullptr || counters->files == 0) {
      notes.removed.push_back(shard);
    }
  }
  for (const auto& [shard, counters] : statistics.shards) {
    if (counters.files > 0 && !counters.is_internal &&
        !std::ranges::binary_search(disk.flushed, shard)) {
      notes.added.push_back(shard);
    }
  }
  const bool is_same = !is_new_process && notes.added.empty() && notes.removed.empty() &&
                       notes.unloaded == disk.unloaded;
  return is_same ? std::nullopt : std::optional(std::move(notes));
}

bool MayHaveNewFiles(const model::NodeDisk& disk, const ShardListing& listing,
                     const datanode::NodeStatistics& statistics) {
  return std::ranges::any_of(listing.copies, [&](const ListedCopy& copy) {
    if (!copy.has_points() || std::ranges::binary_search(disk.flushed, copy.shard)) return false;
    const datanode::ShardCounters* counters = statistics.Find(copy.shard);
    return counters == nullptr ||
           (counters->files == 0 &&
            (copy.bytes < counters->log_bytes || (!copy.is_hot && counters->cache_bytes > 0)));
  });
}

}  // namespace almanac::server
