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

/// TMPDIR, or else /var/tmp: /tmp is often in memory, and a shard can be large.
[[nodiscard]] std::string ScratchDirectory(const Environment& environment);

/// Changes nothing, and sends no request. An unknown `scheme://` is a usage error.
[[nodiscard]] tl::expected<std::shared_ptr<backup::Store>, CommandError> OpenLocation(
    Invocation& invocation, const std::string& location);

/// Finds the backups that `path` selects. It names a location, or a manifest in one.
[[nodiscard]] tl::expected<backup::BackupChoices, CommandError> FindBackupsAt(
    Invocation& invocation, const std::string& path);

/// Reads a backup of the metadata, and checks it against its checksum file if it has one.
[[nodiscard]] tl::expected<wire::Backup, CommandError> ReadMetadataBackup(Invocation& invocation,
                                                                          const std::string& path);

}  // namespace almanac::ctl
