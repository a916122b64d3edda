// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/history.h"

#include <algorithm>
#include <map>

#include "backup/directory.h"

namespace almanac::backup {
namespace {

bool ListsArchive(const Manifest& manifest, const ArchiveEntry& entry) {
  const ArchiveEntry* const own = FindArchive(manifest, entry.shard);
  return own != nullptr && own->file_name == entry.file_name;
}

}  // namespace

Status VisitManifests(Store& store, const std::vector<std::string>& names,
                      const std::function<bool(const Manifest&)>& is_last) {
  for (std::size_t left = names.size(); left > 0; --left) {
    const Result<Manifest> manifest = ReadManifest(store, names[left - 1]);
    if (!manifest && IsStoreFailure(manifest.error())) return std::unexpected(manifest.error());
    if (manifest && is_last(*manifest)) break;
  }
  return {};
}

bool IsInherited(const Manifest& manifest, const ArchiveEntry& entry) {
  return TimeInFileName(entry.file_name) != TimeInFileName(manifest.meta.file_name);
}

Result<ShardsByBackup> FindEarlierPoints(Store& store, const std::vector<std::string>& names,
                                         const Manifest& newest, std::set<ShardId> lost) {
  struct Candidate {
    std::string file_name;
    std::string backup;  ///< The newest that lists the file. Empty if it has no earlier points.
  };
  std::map<ShardId, Candidate> candidates;
  ShardsByBackup found;
  // Returns whether the search for the shard has ended.
  const auto examine = [&](const Manifest& manifest, ShardId shard) {
    const ArchiveEntry* const entry = FindArchive(manifest, shard);
    if (entry == nullptr) return !manifest.doubts.contains(shard);
    Candidate& candidate = candidates[shard];
    if (candidate.file_name != entry->file_name) candidate = {entry->file_name, manifest.name};
    const bool was_lost = WasLost(manifest, shard);
    if (entry->tsm_bytes == 0 || ListsArchive(newest, *entry) ||
        (was_lost && !IsInherited(manifest, *entry))) {
      candidate.backup.clear();
    }
    if (was_lost || !manifest.may_miss_loss) return !was_lost;
    // This backup may be older or newer than the loss, so both it and an older one are needed.
    if (!candidate.backup.empty()) found[candidate.backup].insert(shard);
    return false;
  };
  if (lost.empty()) return found;
  const Status searched = VisitManifests(store, names, [&](const Manifest& manifest) {
    std::erase_if(lost, [&](ShardId shard) { return examine(manifest, shard); });
    return lost.empty();
  });
  for (const auto& [shard, candidate] : candidates) {
    if (!candidate.backup.empty()) found[candidate.backup].insert(shard);
  }
  return searched.transform([&] { return found; });
}

Result<ShardsByBackup> FindBackupsWithoutDoubt(Store& store, const std::vector<std::string>& names,
                                               const Manifest& chosen, std::set<ShardId> shards) {
  ShardsByBackup found;
  std::erase_if(shards, [&](ShardId shard) { return !chosen.doubts.contains(shard); });
  // Returns whether the search for the shard has ended.
  const auto examine = [&](const Manifest& manifest, ShardId shard) {
    const ArchiveEntry* const entry = FindArchive(manifest, shard);
    if (entry == nullptr || manifest.may_miss_loss || WasLost(manifest, shard)) return false;
    const auto own = manifest.doubts.find(shard);
    if (own != manifest.doubts.end() &&
        std::ranges::find_first_of(own->second, chosen.doubts.at(shard)) != own->second.end()) {
      return false;
    }
    if (!ListsArchive(chosen, *entry)) found[manifest.name].insert(shard);
    return true;
  };
  if (shards.empty()) return found;
  const Status searched = VisitManifests(store, names, [&](const Manifest& manifest) {
    std::erase_if(shards, [&](ShardId shard) { return examine(manifest, shard); });
    return shards.empty();
  });
  return searched.transform([&] { return found; });
}

}  // namespace almanac::backup
