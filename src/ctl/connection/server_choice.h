// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Chooses one server from the list of -bind.
//
// Layer: ctl.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "ctl/errors.h"

namespace almanac::ctl {

/// The comma-separated items of `list`, without the spaces around them. At least one, which may be
/// empty.
[[nodiscard]] std::vector<std::string> SplitServers(std::string_view list);

/// Makes `invocation` use the first listed server that knows a leader, or else the first that
/// responds. The choice precedes the command, so no change is ever sent to two servers. A single
/// server is not probed.
[[nodiscard]] CommandResult ChooseServer(Invocation& invocation);

}  // namespace almanac::ctl
