// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The subcommands that plan, start, show and control shard jobs.
//
// Layer: ctl.
#pragma once

#include <vector>

#include "ctl/commands.h"

namespace almanac::ctl {

[[nodiscard]] std::vector<Command> JobCommands();

}  // namespace almanac::ctl
