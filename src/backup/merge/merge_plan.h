// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a merge would write, and where. It is worked out from the archives before anything changes.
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

/// The values for one live policy.
struct PolicyMerge {
  std::uint64_t values = 0;
  std::uint64_t values_without_group = 0;  ///< Their shard groups have to be created.
  tsm::TimeRange times{model::kMaxTime, model::kMinTime};  ///< Of the first and the last value.
};

struct MergePlan {
  std::vector<MergeSource> sources;  ///< Those with selected values.
  std::map<std::string, PolicyMerge> policies;
  std::set<ShardId> shards;                 ///< The live ones that get values.
  std::set<ShardGroupId> truncated_groups;  ///< Live ones that span selected times.
  Rejections rejections;                    ///< Those that are known without a write.
  std::uint64_t values = 0;                 ///< Without the rejected ones.
};

/// Reads and checks the archives of `source`, and adds its values to `*plan`.
[[nodiscard]] Status AddToMergePlan(MergeReader& reader, const MergeSource& source,
                                    const model::RetentionPolicy* live_policy, MergePlan* plan);

/// The group to which a data node sends a point at `time`; null if it would have to create one.
[[nodiscard]] const model::ShardGroup* FindGroupToWrite(const model::RetentionPolicy* policy,
                                                        model::UnixNanos time);

}  // namespace almanac::backup
