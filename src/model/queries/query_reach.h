// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which shard groups the continuous queries read.
//
// Layer: model. Pure. Log entries of feature level 9 depend on these results, so a change of them
// needs a new level.
//
// For example, take GROUP BY time(10m), and a node whose last run was at 10:12. If it runs again at
// 10:47, it reads the points from 10:10 on. A node that had just run would continue at 10:40. The
// first node therefore *rereads* 10:10 to 10:40.
#pragma once

#include <functional>
#include <vector>

#include "influxql/reach.h"
#include "model/cluster.h"

namespace almanac::model {

using influxql::QueryReach;

/// Parses all continuous queries, and omits those without an interval.
[[nodiscard]] std::vector<QueryReach> ReachesOfQueries(const PublicState& state);

/// The sources of `query` that exist.
[[nodiscard]] std::vector<const RetentionPolicy*> SourcePolicies(const Cluster& cluster,
                                                                 const QueryReach& query);

/// Visits the live groups that a node would reread at `now`, if its last run was at `last_run`. The
/// order is unspecified, and a group can be visited more than once.
void ForEachRereadGroup(
    const Cluster& cluster, const std::vector<QueryReach>& queries, UnixNanos last_run,
    UnixNanos now, const std::function<void(const RetentionPolicy&, const ShardGroup&)>& visit);

}  // namespace almanac::model
