// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Parses the read positions of a node's handoff queues. The statistics give only a queue's size,
// which includes the points that it has delivered.
//
// Layer: datanode. Pure.
#pragma once

#include <string_view>

#include "datanode/handoff.h"

namespace almanac::datanode {

/// The node answers this statement by itself, from memory.
inline constexpr std::string_view kQueuePositionsTarget = "/query?q=SHOW+DIAGNOSTICS+FOR+%27hh%27";

/// Takes the response to that request. For each queue that has one file and has read nothing from
/// it, returns the size that the queue has if it is empty. Malformed parts are left out.
[[nodiscard]] QueueSizes ParseSizesOfEmptyQueues(std::string_view response);

}  // namespace almanac::datanode
