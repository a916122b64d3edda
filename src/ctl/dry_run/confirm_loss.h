// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Shows a person the points that a forced removal gives up, and asks before it runs.
//
// Layer: ctl.
#pragma once

#include "ctl/commands.h"

namespace almanac::ctl {

/// Fails if the person declines. Without a terminal, and with -y, it sends no request and succeeds.
[[nodiscard]] CommandResult ConfirmLoss(Invocation& invocation, const Change& change,
                                        const CommandFlags& flags, const Arguments& arguments);

}  // namespace almanac::ctl
