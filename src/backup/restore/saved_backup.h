// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the backup that a restore reads, and checks it before anything changes.
//
// Layer: backup. Every error names its file.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/restore/selection.h"
#include "backup/shard_files.h"
#include "wire/portable_backup.h"

namespace almanac::backup {

struct SavedBackup {
  std::string directory;
  Manifest manifest;
  wire::PortableBackup metadata;
  /// By the shard's id in the backup. Only shards that the metadata lists.
  std::map<ShardId, ShardArchives> archives;
  std::vector<std::string> warnings;
  ShardId only_shard{};  ///< Set by SelectShard().
};

/// The manifests that `path` stands for, oldest first: all of a directory, or those up to the
/// manifest that it names.
struct BackupChoices {
  std::string directory;
  std::vector<std::string> manifests;  ///< Not empty.
};
[[nodiscard]] Result<BackupChoices> FindBackups(FileSystem& files, const std::string& path);

/// Which of a shard's archives count, if several backups of InfluxDB have one.
enum class Repetition : std::uint8_t { kNewest, kUnited };

/// Reads the last of `choices`. A manifest of InfluxDB lists only the shards of one run, so earlier
/// ones supply the other shards, as in `influxd restore`. kUnited is refused for Almanac's backups,
/// and for backups of several servers.
[[nodiscard]] Result<SavedBackup> ReadSavedBackup(FileSystem& files, const BackupChoices& choices,
                                                  Repetition repetition);

/// Replaces each shard's archive with that of its set-aside values of one type, if it has one.
/// kNotFound if no shard has.
[[nodiscard]] Status SelectSetAside(tsm::ValueType type, SavedBackup* saved);

/// Keeps only the archives of `shard`, and names its database in `*options`. kNotFound if it has
/// none, or if `*options` name another database or policy.
[[nodiscard]] Status SelectShard(ShardId shard, SavedBackup* saved, RestoreOptions* options);

/// Checks the archives' SHA-256, or every block if they have none. Also checks the types of their
/// fields, unless the backup has done that.
[[nodiscard]] Status CheckSavedArchives(const std::string& directory, const ShardArchives& archives,
                                        ShardFileOptions options);

}  // namespace almanac::backup
