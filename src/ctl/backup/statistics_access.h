// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How `backup` reaches /debug/vars on the HTTP port of data nodes.
//
// Layer: ctl.
#pragma once

#include <memory>
#include <string>

#include "ctl/command_line/command_flags.h"
#include "ctl/invocation.h"
#include "datanode/handoff.h"

namespace almanac::ctl {

struct StatisticsAccess {
  std::unique_ptr<http::Sender> sender;
  datanode::HandoffAccess credentials;
};

[[nodiscard]] Result<StatisticsAccess> OpenStatisticsAccess(Invocation& invocation,
                                                            const CommandFlags& flags);

/// Rewrites a message of datanode::HandoffProbe for the tool: advice to change a server's settings
/// becomes advice to add the equivalent flags.
[[nodiscard]] std::string ReplaceSettingsWithFlags(std::string reason);

}  // namespace almanac::ctl
