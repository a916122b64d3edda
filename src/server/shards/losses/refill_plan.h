// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What to do about the copies that a change of disk has displaced (model/disks.h). The tasks' steps
// are in steps/refill_steps.cc.
//
// Layer: server/shards. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "model/disks.h"
#include "server/census/census_report.h"

namespace almanac::server {

enum class Refiller : std::uint8_t {
  kNobody,    ///< `auto-refill` is off, so the plan has no tasks.
  kLeader,    ///< It leaves out the disks that another node or cluster has marked.
  kOperator,  ///< `heal`.
};

/// Plans a refill of each displaced copy, and repeats each one that ended because a node failed, if
/// another owner runs on its recorded disk and lists the shard. The shards that take writes come
/// first, then the newest. `cluster` may be newer than `census`.
[[nodiscard]] model::SettleCopies PlanRefills(const model::Cluster& cluster,
                                              const CensusReport& census, Refiller refiller,
                                              WallTime now);

/// Adds the refills to the tasks of a `heal`. They replace its repairs of the same shards, which
/// would merge an old disk. Where no owner is on its recorded disk, it adds a repair of all owners.
void AddRefills(const model::Cluster& cluster, const CensusReport& census, WallTime now,
                std::vector<model::ShardTask>* tasks);

/// By node: its refills that have not ended, or will be repeated.
[[nodiscard]] std::map<NodeId, std::size_t> CountOpenRefills(const model::Cluster& cluster);

}  // namespace almanac::server
