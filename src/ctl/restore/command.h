// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-ctl restore: its flags, and the choice between listing backups, restoring points,
// restoring only the metadata, and abandoning a restore.
//
// Layer: ctl.
#pragma once

#include "ctl/commands.h"

namespace almanac::ctl {

[[nodiscard]] Command RestoreCommand();

/// Fails if a flag is set that only a restore of points takes.
[[nodiscard]] CommandResult CheckMetadataRestoreFlags(const CommandFlags& flags);

/// With -meta-only-overwrite-force; in commands/restore.cc.
[[nodiscard]] CommandResult RestoreMetadata(Invocation& invocation, const CommandFlags& flags,
                                            const Arguments& arguments);

}  // namespace almanac::ctl
