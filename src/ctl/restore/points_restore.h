// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs a restore of points against a cluster.
//
// Layer: ctl.
#pragma once

#include "backup/restore/saved_backup.h"
#include "backup/restore/selection.h"
#include "ctl/command_line/command_flags.h"
#include "ctl/errors.h"
#include "datanode/client.h"

namespace almanac::ctl {

/// Shows the plan, asks for confirmation, checks the archives, loads the shards, and adds the
/// databases in one step.
[[nodiscard]] CommandResult RestoreSelected(Invocation& invocation, const CommandFlags& flags,
                                            const datanode::Client& client,
                                            const backup::SavedBackup& saved,
                                            const backup::RestoreSelection& selection);

}  // namespace almanac::ctl
