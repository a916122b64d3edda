// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Notes that tell the operator how a job affects queries. They are informational: they neither
// block the job nor change the exit status.
//
// Layer: supervisor/placement. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "model/cluster.h"
#include "model/jobs/shard_task.h"

namespace almanac::supervisor::placement {

/// Returns "database a", or "databases a, b and 3 more". It escapes the names for printing.
[[nodiscard]] std::string NameDatabases(const std::set<std::string>& names);

/// For each database in which a job will still change an owner, the newest such job.
[[nodiscard]] std::map<std::string, model::JobId> JobsChangingOwners(const model::Cluster& cluster);

/// The `split` databases without those that a running job is gathering.
[[nodiscard]] std::set<std::string> StayingSplit(const model::Cluster& cluster,
                                                 std::set<std::string> split);

/// Whether a shard of the database has fewer owners than its effective number and the number of
/// data nodes allow, as after a refused refill.
[[nodiscard]] bool LacksReplicas(const model::Cluster& cluster, const model::Database& database);

/// Returns notes on the databases that `tasks` leave split (model::IsSplit()), and on those whose
/// SHOW statements will wait for an upload. It assumes that the active jobs succeed, and visits
/// every shard group of the databases whose owners change.
[[nodiscard]] std::vector<std::string> QueryImpactNotes(const model::Cluster& cluster,
                                                        const std::vector<model::ShardTask>& tasks);

}  // namespace almanac::supervisor::placement
