// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/retention.h"

#include <algorithm>
#include <utility>

#include "backup/archive.h"
#include "backup/directory.h"

namespace almanac::backup {

bool Retention::Keeps(const Manifest& manifest) {
  if (newest_.empty()) {
    newest_ = manifest.name;
    named_by_newest_ = manifest.earlier_points;
  }
  const bool is_first_complete =
      manifest.doubts.empty() && !IsUnchecked(manifest) && complete_.empty();
  if (is_first_complete) complete_ = manifest.name;
  const bool is_wanted = seen_++ < std::max<std::size_t>(count_, 1) || is_first_complete;
  bool is_kept = is_wanted;
  if (const auto named = named_by_newest_.find(manifest.name); named != named_by_newest_.end()) {
    earlier_points_.insert(*named);
    is_kept = true;
  }
  for (const auto& doubt : manifest.doubts) {
    if (is_wanted) lacks_proof_.try_emplace(doubt.first, true);
  }
  for (const ArchiveEntry& entry : manifest.files) {
    if (is_wanted) lacks_proof_.try_emplace(entry.shard, true);
    const auto shard = lacks_proof_.find(entry.shard);
    if (shard == lacks_proof_.end() || entry.proof == Proof::kNone) continue;
    if (std::exchange(shard->second, false)) is_kept = true;
  }
  if (!is_kept) return false;
  for (const ArchiveEntry& entry : manifest.files) {
    newest_archives_.try_emplace(entry.shard, kept_.size());
  }
  kept_.push_back(manifest.name);
  return true;
}

Status Retention::CheckReplacements(Store& store, const std::set<ShardId>& replaced) const {
  ShardsByBackup replacements;
  for (const ShardId shard : replaced) {
    const auto found = newest_archives_.find(shard);
    if (found == newest_archives_.end()) continue;
    replacements[kept_[found->second]].insert(shard);
    if (!complete_.empty()) replacements[complete_].insert(shard);
  }
  std::set<std::string> checked;
  for (const auto& [name, shards] : replacements) {
    const Result<Manifest> kept = ReadManifest(store, name);
    if (!kept) return std::unexpected(kept.error());
    for (const ArchiveEntry& entry : kept->files) {
      if (!shards.contains(entry.shard) || !checked.insert(entry.file_name).second) continue;
      for (const ArchiveEntry* part : PartsOf(entry)) {
        Status intact = CheckArchiveChecksum(store, *part);
        if (intact) continue;
        if (IsStoreFailure(intact.error())) return intact;
        return Fail(intact.error().code,
                    intact.error().message + "; " +
                        (complete_ == newest_ ? "" : "remove the causes of any doubts, ") +
                        "make a backup with -strategy full, then prune again");
      }
    }
  }
  return {};
}

}  // namespace almanac::backup
