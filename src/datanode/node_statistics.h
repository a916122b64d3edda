// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Parses the statistics of a data node.
//
// Layer: datanode. Pure functions.
#pragma once

#include <string_view>

#include "base/error.h"
#include "datanode/handoff.h"

namespace almanac::datanode {

/// The handoff queues in the body of /debug/vars. kCorrupt for another
/// document or an incomplete one.
[[nodiscard]] Result<QueueList> ParseHandoffQueues(std::string_view debug_vars);
/// The same with the node's counters. One that is missing counts as 0.
[[nodiscard]] Result<NodeStatistics> ParseNodeStatistics(std::string_view debug_vars);

}  // namespace almanac::datanode
