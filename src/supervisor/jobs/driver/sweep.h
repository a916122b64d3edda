// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The sweep clears the copies that jobs have recorded and left behind: on nodes that were down, and
// on former owners where a late handoff write has created the shard again.
//
// Layer: supervisor/jobs/driver.
#pragma once

#include "model/cluster.h"
#include "model/jobs/shard_commands.h"
#include "supervisor/census/census_report.h"
#include "supervisor/jobs/driver/node_probes.h"

namespace almanac::supervisor {

struct SweepPlan {
  /// Merges and deletes the copies of former owners, and deletes unfinished ones. Deletes a
  /// surplus copy only if the owners have all its values.
  model::StartJob job;
  model::ForgetCopies forget;
};

/// Pure. Ignores a record that is newer than its node's listing. The plan may be stale, so each
/// task checks again that its copy can be deleted.
[[nodiscard]] SweepPlan PlanSweep(const model::Cluster& cluster, const CensusReport& report,
                                  WallTime now);

/// Commits the plan for the census's last report, if any copy is recorded. Blocks.
void Sweep(const JobEnvironment& environment);

}  // namespace almanac::supervisor
