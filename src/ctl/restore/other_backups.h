// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells the operator which other backup, or which other flags, restore the values that the chosen
// ones lack.
//
// Layer: ctl. It reads older manifests, but no archives.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "backup/restore/saved_backup.h"
#include "ctl/command_line/command_flags.h"
#include "ctl/errors.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// How many older backups a restore or a merge examines for lost points: a week of daily ones.
inline constexpr int kOlderBackupsComparedMax = 7;

/// A warning that names the newest of those backups with shards of the selection that were dropped
/// before `saved` was made. Empty if there is none, or if the user has named the backup.
[[nodiscard]] std::string NameBackupBeforeDrop(const backup::SavedBackup& saved,
                                               const backup::RestoreOptions& options);

/// Warnings that name the older backups with points which the `selected` shards may lack, because
/// they have a doubt or were given up.
[[nodiscard]] std::vector<std::string> NameBetterBackups(const backup::SavedBackup& saved,
                                                         const std::set<ShardId>& selected);

/// Applies -set-aside to `*saved`. The error, or a warning, says how to restore the values of that
/// type that are in a shard's main archive or in an older backup.
[[nodiscard]] CommandResult SelectSetAsideValues(Invocation& invocation, const CommandFlags& flags,
                                                 tsm::ValueType type, backup::SavedBackup* saved);

}  // namespace almanac::ctl
