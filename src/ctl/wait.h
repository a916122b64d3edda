// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// -wait: until every meta node that answers has carried out what was changed.
//
// Layer: ctl.
#pragma once

#include <string>
#include <vector>

#include "ctl/errors.h"

namespace almanac::ctl {

/// Whom one can ask after a change that may take the server of -bind away: that one, and the
/// members that it names now.
[[nodiscard]] std::vector<std::string> FindWitnesses(Invocation& invocation,
                                                     const std::string& address);

/// Asks a witness how far the log is, and then every member until it is that far. An error names
/// those that are not at the deadline; who doesn't answer at all is warned of.
[[nodiscard]] CommandResult AwaitEverywhere(Invocation& invocation,
                                            const std::vector<std::string>& witnesses,
                                            Duration patience);

}  // namespace almanac::ctl
