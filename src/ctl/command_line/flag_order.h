// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Moves flags that stand in the wrong place on the command line to where the parsers expect them.
//
// Layer: ctl.
#pragma once

#include "ctl/commands.h"

namespace almanac::ctl {

/// `words` is the whole command line. Global flags move before the command, and the command's flags
/// between the command and its arguments. The reference refuses its own flags after an argument, so
/// those stay. A line without a known command is returned unchanged.
[[nodiscard]] Arguments OrderFlags(const Arguments& words);

/// `rest` is what follows the command. Moves all of the command's flags before its arguments.
[[nodiscard]] Arguments FlagsFirst(const Command& command, const Arguments& rest);

}  // namespace almanac::ctl
