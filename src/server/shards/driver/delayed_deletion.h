// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A refill that cannot delete its node's outdated copy yet (removal_window.h).
//
// Layer: server/shards. Plain values.
#pragma once

#include "base/clock.h"
#include "base/strong_id.h"

namespace almanac::server {

struct DelayedDeletion {
  NodeId node;
  ShardId shard;
  WallTime until;  ///< By the node's clock.
};

}  // namespace almanac::server
