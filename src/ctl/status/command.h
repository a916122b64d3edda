// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-ctl status: the cluster's verdict, with a monitoring plugin's output and exit statuses.
//
// Layer: ctl.
#pragma once

#include <string>
#include <string_view>

#include "ctl/commands.h"

namespace almanac::ctl {

inline constexpr std::string_view kStatusName = "status";

[[nodiscard]] Command StatusCommand();

/// Says on standard output why there is no verdict, and returns the exit status for that. Every
/// failure of `status` ends here, because a monitor would read 1 and 2 as verdicts.
[[nodiscard]] int ReportNoVerdict(const Environment& environment, Output output,
                                  const std::string& cause, const std::string& next = "");

/// The exit status of `status`, given what its run returned.
[[nodiscard]] int FinishStatus(const Invocation& invocation, const CommandResult& result);

}  // namespace almanac::ctl
