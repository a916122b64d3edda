// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The plan of `restore -merge`: which values it would write, and into which shards. The plan is
// computed from the archives before anything changes. "Live" means in the running cluster, as
// opposed to in the backup.
//
// Layer: backup. Blocking.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "backup/merge/merge_reader.h"

namespace almanac::backup {

/// The values that go into one live retention policy.
struct PlannedPolicyValues {
  std::uint64_t values = 0;
  std::uint64_t values_without_group = 0;  ///< No live shard group covers these yet.
  tsm::TimeRange times{model::kMaxTime, model::kMinTime};  ///< The range of the values' times.
};

/// The number of values of each measurement that the selection names. If the selection names no
/// measurement, the total is stored under the empty key.
using ValueCounts = std::map<std::string, std::uint64_t>;

struct MergePlan {
  std::vector<MergeSource> sources;       ///< The backup's shards that have selected values.
  std::map<ShardId, ValueCounts> counts;  ///< By shard of the backup.
  std::map<std::string, PlannedPolicyValues> policies;
  std::set<ShardId> shards;  ///< The live shards that receive values.
  Rejections rejections;     ///< The rejections that are known before any write.
  std::uint64_t values = 0;  ///< The count excludes rejected values.
};

/// Reads and checks the archives of `source`, and adds its values to `*plan`.
[[nodiscard]] Status AddToMergePlan(MergeReader& reader, const MergeSource& source,
                                    const model::RetentionPolicy* live_policy, MergePlan* plan);

/// Returns the shard group to which a data node would send a point at `time`, or null if that group
/// does not exist yet.
[[nodiscard]] const model::ShardGroup* FindGroupToWrite(const model::RetentionPolicy* policy,
                                                        model::UnixNanos time);

}  // namespace almanac::backup
