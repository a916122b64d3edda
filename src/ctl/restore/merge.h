// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-ctl restore -merge: writes points of a backup into a database that exists.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <string>

#include "backup/merge/merge_reader.h"
#include "backup/restore/selection.h"
#include "ctl/command_line/command_flags.h"
#include "ctl/errors.h"
#include "ctl/restore/older_backups.h"
#include "datanode/client.h"

namespace almanac::ctl {

struct MergeOptions {
  backup::MergeSelection selection;
  std::uint64_t bytes_per_second = 0;  ///< 0: unlimited.
  OlderBackups older{};                ///< Empty if the user has named a manifest.
};

/// Reads the selected archives, shows the plan, asks for confirmation, and writes the values. It
/// fails with kExitWithDoubts if some values cannot be stored. `held` is what the backup holds of
/// the selected database.
[[nodiscard]] CommandResult RunRestoreMerge(Invocation& invocation, const CommandFlags& flags,
                                            const datanode::Client& client,
                                            const backup::SavedBackup& saved,
                                            const backup::RestoreSelection& held,
                                            const MergeOptions& options);

/// Returns a `restore -merge` command line that selects the same data as a restore with `flags`. It
/// names `database` if `flags` have no -db.
[[nodiscard]] std::string FormatMergeCommandLine(const Invocation& invocation,
                                                 const CommandFlags& flags,
                                                 const backup::SavedBackup& saved,
                                                 const std::string& database);

}  // namespace almanac::ctl
