// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Parses the statistics of a data node.
//
// Layer: datanode. Pure functions.
#pragma once

#include <set>
#include <string_view>
#include <utility>

#include "base/error.h"
#include "base/strong_id.h"

namespace almanac::datanode {

/// The (target node, shard) of each handoff queue in the body of /debug/vars. kCorrupt for another
/// document or an incomplete one.
[[nodiscard]] Result<std::set<std::pair<NodeId, ShardId>>> ParseHandoffQueues(
    std::string_view debug_vars);

}  // namespace almanac::datanode
