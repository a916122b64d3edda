// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the backup that a restore reads, and checks it before anything changes.
//
// Layer: backup. Every error names its file.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/restore/selection.h"
#include "backup/shard_files.h"
#include "backup/store/store.h"
#include "wire/portable_backup.h"

namespace almanac::backup {

struct SavedBackup {
  std::shared_ptr<Store> store;
  Manifest manifest;
  wire::PortableBackup metadata;
  /// The archives by shard id in the backup, only for shards that the backup's metadata lists.
  std::map<ShardId, ShardArchives> archives;
  std::vector<std::string> warnings;
  ShardId only_shard{};              ///< Set by SelectShard().
  std::vector<std::string> older{};  ///< The manifests before this one, oldest first.
  bool is_named = false;             ///< The user chose the manifest, not only its directory.
};

/// The manifests that a restore may read, oldest first.
struct BackupChoices {
  std::shared_ptr<Store> store;
  std::vector<std::string> manifests;  ///< Not empty.
  bool is_named = false;               ///< The user chose the last one.
};
/// Selects the manifest `chosen` and the older ones, or all manifests if `chosen` is empty.
[[nodiscard]] Result<BackupChoices> FindBackups(const std::shared_ptr<Store>& store,
                                                const std::string& chosen);

/// Which archives are restored if several of InfluxDB's backups hold the same shard: only the
/// newest, or all of them combined (-unite).
enum class ArchiveChoice : std::uint8_t { kNewest, kUnited };

/// Reads the last manifest of `choices`. A manifest that InfluxDB wrote lists only the shards of
/// one run, so the earlier manifests supply the other shards, as in `influxd restore`. kUnited is
/// refused for Almanac's backups, and for backups that come from different servers.
[[nodiscard]] Result<SavedBackup> ReadSavedBackup(const BackupChoices& choices,
                                                  ArchiveChoice archive_choice);

/// If a field has several types in a shard, a backup sets the values of each extra type aside in a
/// separate archive. This keeps only those archives for `type`, in place of the main ones. Fails
/// with kNotFound, and changes nothing, if no shard has one.
[[nodiscard]] Status SelectSetAside(tsm::ValueType type, SavedBackup* saved);

/// Keeps only the archives of `shard`, and sets its database in `*options`. Fails with kNotFound if
/// the shard has no archive, or if `*options` names another database or policy.
[[nodiscard]] Status SelectShard(ShardId shard, SavedBackup* saved, RestoreOptions* options);

/// Checks the archives against their SHA-256, or decodes every block if they have no checksum. It
/// also checks that no field has two types, unless the backup has already checked that.
[[nodiscard]] Status CheckSavedArchives(Store& store, const ShardArchives& archives,
                                        ShardFileOptions options);

}  // namespace almanac::backup
