// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Adds warnings to a plan, mainly about lost points and about deleted points that its job could
// bring back.
//
// Layer: supervisor/orders. Pure.
#pragma once

#include <vector>

#include "supervisor/census/census_report.h"
#include "supervisor/orders/job_starter.h"

namespace almanac::supervisor {

/// Warns that the job may bring deleted points back: every task merges the replicas of its shard,
/// and cannot tell a replica that missed a delete from a complete one.
void WarnOfReplicaMerges(const std::vector<placement::Shard>& shards, PlannedJob* planned);

/// A task on a lost shard succeeds, because it cannot tell the shard from one that was never
/// written. So the plan names the loss.
void WarnOfLosses(const CensusReport& census, PlannedJob* planned);

/// Warns if the job replaces the copies of a node in maintenance, which is probably only rebooting.
void WarnOfNodesInMaintenance(PlannedJob* planned);

/// Turns the move of a lost shard into a refusal.
/// The move would copy nothing, and files that return to the source would no longer be read.
void RefuseMoveOfLostShard(const model::Cluster& cluster, const CensusReport& census,
                           placement::Plan* plan);

}  // namespace almanac::supervisor
