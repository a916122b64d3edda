// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a job means for queries. Notes are no reason against the job, and change no exit status.
//
// Layer: server/placement. Pure.
#pragma once

#include <string>
#include <vector>

#include "model/cluster.h"
#include "model/shard_task.h"

namespace almanac::server::placement {

/// Names the databases whose owners `tasks` change and that are split afterwards, and those whose
/// SHOW statements wait for an upload. A pass over the groups of these databases.
[[nodiscard]] std::vector<std::string> NotesOn(const model::Cluster& cluster,
                                               const std::vector<model::ShardTask>& tasks);

}  // namespace almanac::server::placement
