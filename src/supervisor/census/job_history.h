// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the jobs in the replicated state say about the copies: which are being refilled, and which
// have been repaired.
//
// Layer: supervisor/census. Pure. Each function visits the tasks of jobs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "model/cluster.h"
#include "model/jobs/shard_jobs.h"

namespace almanac::supervisor {

/// The copies whose last refill ended because a node failed, and whose shard still has too few
/// owners.
[[nodiscard]] std::set<std::pair<ShardId, NodeId>> FailedRefills(const model::Cluster& cluster);

/// Counts, for each node, the refills that have not ended or that will be retried.
[[nodiscard]] std::map<NodeId, std::size_t> CountOpenRefills(const model::Cluster& cluster);

/// The copies that a job has been filling at some time since `time`, in Unix nanoseconds.
[[nodiscard]] std::set<std::pair<ShardId, NodeId>> CopiesFilledSince(const model::Cluster& cluster,
                                                                     std::int64_t time);

/// Maps each shard to the newest job that made its replicas equal or found them equal. The jobs
/// live as long as `cluster`.
[[nodiscard]] std::map<ShardId, const model::ShardJob*> LastRepairs(const model::Cluster& cluster);

/// The shards in which a job's comparison has found conflicting values, or its repair has left
/// some, and that have not been compared since. Until then, only the job's task records the
/// conflict.
[[nodiscard]] std::set<ShardId> ShardsLeftInConflict(const model::Cluster& cluster);

}  // namespace almanac::supervisor
