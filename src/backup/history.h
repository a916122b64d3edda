// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Searches the older backups of a store for points that a newer one lacks.
//
// Layer: backup. One manifest is in memory at a time. Each `names` lists manifests, oldest first. A
// search skips those that are damaged, and fails only if it cannot reach the store.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/store/store.h"
#include "base/error.h"

namespace almanac::backup {

/// Calls `is_last` with each manifest, newest first, until it returns true.
[[nodiscard]] Status VisitManifests(Store& store, const std::vector<std::string>& names,
                                    const std::function<bool(const Manifest&)>& is_last);

/// For each of the `lost` shards, finds the newest backup with the archive that was made last
/// before the loss. It leaves out a shard that had no points then, or whose archive `newest` still
/// lists.
[[nodiscard]] Result<ShardsByBackup> FindEarlierPoints(Store& store,
                                                       const std::vector<std::string>& names,
                                                       const Manifest& newest,
                                                       std::set<ShardId> lost);

/// For each of `shards` about which `chosen` has doubts, finds the last backup that has an archive
/// of it and none of those doubts. It leaves out a shard whose archive is the same in both.
[[nodiscard]] Result<ShardsByBackup> FindBackupsWithoutDoubt(Store& store,
                                                             const std::vector<std::string>& names,
                                                             const Manifest& chosen,
                                                             std::set<ShardId> shards);

/// Whether the shard's archive was written by an earlier backup.
[[nodiscard]] bool IsInherited(const Manifest& manifest, const ArchiveEntry& entry);

}  // namespace almanac::backup
