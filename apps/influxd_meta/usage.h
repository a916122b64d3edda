// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What influxd-meta says of itself: the usage texts and the manual page, from one table.
//
// Layer: apps.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "apps/influxd_meta/command_line.h"

namespace almanac::apps {

struct ServerFlagHelp {
  std::string_view name;
  std::string_view value;  ///< Empty: a switch.
  std::string_view text;
};

struct ServerCommandHelp {
  ServerCommand command;
  std::string_view name;
  std::string_view summary;  ///< In the list of commands.
  std::string_view about;    ///< Sentences above the flags; empty: it has no usage of its own.
  std::vector<ServerFlagHelp> flags = {};
};

/// In alphabetical order.
[[nodiscard]] const std::vector<ServerCommandHelp>& ServerCommands();

/// The usage text of a command.
[[nodiscard]] std::string UsageText(ServerCommand command);

/// influxd-meta(8), as roff.
[[nodiscard]] std::string ManualText();

}  // namespace almanac::apps
