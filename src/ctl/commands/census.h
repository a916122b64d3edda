// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The parts of `show` and `show-shards` that make the server ask the data nodes.
//
// Layer: ctl.
#pragma once

#include <string>
#include <vector>

#include "ctl/errors.h"
#include "ctl/json_answers.h"

namespace almanac::ctl {

/// The data node table of `show -v`. `shown` are the data nodes of `cluster_json`, the response to
/// /show-cluster.
[[nodiscard]] CommandResult PrintDataNodeStates(Invocation& invocation,
                                                const std::string& cluster_json,
                                                const std::vector<ShownNode>& shown);

/// `show-shards -m`.
[[nodiscard]] CommandResult ShowShardFaults(Invocation& invocation);

}  // namespace almanac::ctl
