// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Opens the directory or bucket that a command's argument names.
//
// Layer: ctl.
#pragma once

#include <memory>
#include <string>

#include "backup/restore/saved_backup.h"
#include "backup/store/store.h"
#include "ctl/errors.h"
#include "ctl/invocation.h"
#include "wire/backup_codec.h"

namespace almanac::ctl {

/// Returns TMPDIR, or else /var/tmp. It avoids /tmp, because that is often in memory, and a shard
/// can be large.
[[nodiscard]] std::string ScratchDirectory(const Environment& environment);

/// Returns the store for a directory or an s3:// URL, without changing it or sending a request. An
/// unknown `scheme://` is a usage error.
[[nodiscard]] std::expected<std::shared_ptr<backup::Store>, CommandError> OpenLocation(
    Invocation& invocation, const std::string& location);

/// Finds the backups that `path` selects. `path` names a directory, an s3:// prefix, or a manifest
/// in either.
[[nodiscard]] std::expected<backup::BackupChoices, CommandError> FindBackupsAt(
    Invocation& invocation, const std::string& path);

/// Reads a backup of the metadata, and checks it against its checksum file if it has one.
[[nodiscard]] std::expected<wire::Backup, CommandError> ReadMetadataBackup(Invocation& invocation,
                                                                           const std::string& path);

}  // namespace almanac::ctl
