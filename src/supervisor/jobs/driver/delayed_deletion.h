// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A refill that cannot delete its node's outdated copy yet (removal_window.h).
//
// Layer: supervisor/jobs/driver. Plain values.
#pragma once

#include "base/clock.h"
#include "base/strong_id.h"

namespace almanac::supervisor {

struct DelayedDeletion {
  NodeId node;
  ShardId shard;
  WallTime until;  ///< By the node's clock.
};

}  // namespace almanac::supervisor
