// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Groups the tasks of a plan by the databases that move as a whole (model::DatabaseMove).
//
// Layer: supervisor/orders. Pure.
#pragma once

#include <vector>

#include "base/clock.h"
#include "model/cluster.h"
#include "model/jobs/shard_task.h"
#include "model/placement/homes.h"

namespace almanac::supervisor {

/// Returns one move for each database that is kept together and whose owners `tasks` change, and
/// transfers that database's entry from `homes` to the move. The tasks of a move become
/// consecutive, and the moves are numbered in the order of their tasks. With `restores_replicas`,
/// the databases that take writes come first, each from its newest group to its oldest; otherwise
/// the current shards come last.
[[nodiscard]] std::vector<model::DatabaseMove> GroupIntoMoves(const model::Cluster& cluster,
                                                              WallTime now, bool restores_replicas,
                                                              std::vector<model::ShardTask>* tasks,
                                                              model::SetHomes* homes);

}  // namespace almanac::supervisor
