// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the backup that a restore reads, and checks it before anything changes.
//
// Layer: backup. Every error names its file.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/shard_files.h"
#include "wire/backup_codec.h"

namespace almanac::backup {

struct SavedBackup {
  std::string directory;
  Manifest manifest;
  wire::Backup metadata;
  /// By the shard's id in the backup. Only shards that the metadata lists.
  std::map<ShardId, ArchiveEntry> archives;
  std::vector<std::string> warnings;
};

/// The manifests that `path` stands for, oldest first: all of a directory, or those up to the
/// manifest that it names.
struct BackupChoices {
  std::string directory;
  std::vector<std::string> manifests;  ///< Not empty.
};
[[nodiscard]] Result<BackupChoices> FindBackups(FileSystem& files, const std::string& path);

/// Reads the last of `choices`. A manifest of InfluxDB lists only the shards of one run, so earlier
/// ones supply the other shards, as in `influxd restore`.
[[nodiscard]] Result<SavedBackup> ReadSavedBackup(FileSystem& files, const BackupChoices& choices);

/// Checks the archive's SHA-256, or every block if it has none.
[[nodiscard]] Status CheckSavedArchive(const std::string& directory, const ArchiveEntry& entry,
                                       ShardFileOptions options);

}  // namespace almanac::backup
