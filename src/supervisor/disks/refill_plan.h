// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Plans the refills of the copies that a change of disk has displaced (model/conditions/disks.h).
// The tasks' steps are in steps/refill_steps.cc.
//
// Layer: supervisor/disks. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "model/conditions/disks.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

enum class Refiller : std::uint8_t {
  kNobody,    ///< `auto-refill` is off, so the plan has no tasks.
  kLeader,    ///< An automatic refill. It skips disks that another node or cluster has marked.
  kOperator,  ///< `heal`.
};

/// Plans a refill of each displaced copy, and retries the refills that ended because a node failed.
/// A refill needs another owner that runs on its recorded disk and lists the shard. The databases
/// that take writes come first, each from its newest group to its oldest. `cluster` may be newer
/// than `census`.
[[nodiscard]] model::SettleCopies PlanRefills(const model::Cluster& cluster,
                                              const CensusReport& census, Refiller refiller,
                                              WallTime now);

/// Adds refills to the tasks of a `heal`. They replace its repairs of the same shards, because a
/// repair would merge an old disk and bring back deleted points. If every owner's copy is
/// displaced, it adds a repair of all owners instead.
void AddRefills(const model::Cluster& cluster, const CensusReport& census, WallTime now,
                std::vector<model::ShardTask>* tasks);

}  // namespace almanac::supervisor
