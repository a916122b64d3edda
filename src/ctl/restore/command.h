// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-ctl restore for backups of points: its flags, and the choice between listing, restoring
// and abandoning.
//
// Layer: ctl.
#pragma once

#include "ctl/commands.h"

namespace almanac::ctl {

[[nodiscard]] Command RestoreCommand();

/// Fails if a flag is set that only a restore of points takes.
[[nodiscard]] CommandResult CheckMetadataRestoreFlags(const CommandFlags& flags);

[[nodiscard]] CommandResult RestorePoints(Invocation& invocation, const CommandFlags& flags,
                                          const Arguments& arguments);

}  // namespace almanac::ctl
