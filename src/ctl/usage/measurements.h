// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// `usage -db`: breaks one database down by measurement.
//
// Layer: ctl.
#pragma once

#include "backup/restore/saved_backup.h"
#include "ctl/backup/options.h"
#include "ctl/commands.h"

namespace almanac::ctl {

// If a shard cannot be read, these functions print their report without it, and then fail.

[[nodiscard]] CommandResult ReportClusterMeasurements(Invocation& invocation,
                                                      const CommandFlags& given,
                                                      const BackupOptions& options);
[[nodiscard]] CommandResult ReportBackupMeasurements(Invocation& invocation,
                                                     const CommandFlags& flags,
                                                     const BackupOptions& options,
                                                     const backup::SavedBackup& saved);

}  // namespace almanac::ctl
