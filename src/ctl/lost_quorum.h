// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A cluster without a leader: what its members show may be old, or nothing.
//
// Layer: ctl.
#pragma once

#include "ctl/errors.h"

namespace almanac::ctl {

/// An error, with the voters that are up and down, where the server behind -bind is a member
/// without a leader. Servers of the original can't tell, and pass.
[[nodiscard]] CommandResult CheckIsLed(Invocation& invocation);

}  // namespace almanac::ctl
