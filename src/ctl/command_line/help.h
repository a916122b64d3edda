// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The help texts. The manual page and docs/tool.md list the commands in the same groups.
//
// Layer: ctl.
#pragma once

#include <ostream>
#include <string_view>
#include <vector>

#include "ctl/commands.h"

namespace almanac::ctl {

struct CommandGroup {
  std::string_view title;
  std::vector<std::string_view> names;
};

/// Returns the commands, grouped by task. Every command is in exactly one group.
[[nodiscard]] const std::vector<CommandGroup>& CommandGroups();

/// Null if no command has that name.
[[nodiscard]] const Command* FindCommand(std::string_view name);

void PrintUsage(const Environment& environment);
void PrintCommandUsage(const Command& command, const Environment& environment, std::ostream& out);

}  // namespace almanac::ctl
