// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a job means for queries. Notes are no reason against the job, and change no exit status.
//
// Layer: server/placement. Pure.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "model/cluster.h"
#include "model/shard_task.h"

namespace almanac::server::placement {

/// Returns "database a", or "databases a, b and 3 more". It escapes the names for printing.
[[nodiscard]] std::string NameDatabases(const std::set<std::string>& names);

/// Names the databases whose owners `tasks` change and that are split afterwards, and those whose
/// SHOW statements wait for an upload. It reads every shard group of these databases.
[[nodiscard]] std::vector<std::string> NotesOn(const model::Cluster& cluster,
                                               const std::vector<model::ShardTask>& tasks);

}  // namespace almanac::server::placement
