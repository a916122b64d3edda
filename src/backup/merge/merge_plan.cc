// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/merge/merge_plan.h"

#include <algorithm>

#include "model/lookups.h"

namespace almanac::backup {

const model::ShardGroup* FindGroupToWrite(const model::RetentionPolicy* policy,
                                          model::UnixNanos time) {
  const model::ShardGroup* group =
      policy == nullptr ? nullptr : model::FindGroupAt(policy->shard_groups, time);
  return group == nullptr || group->shards.empty() ? nullptr : group;
}

Status AddToMergePlan(MergeReader& reader, const MergeSource& source,
                      const model::RetentionPolicy* live_policy, MergePlan* plan) {
  const std::uint64_t seen_before = plan->values + plan->rejections.total();
  ValueCounts& counts = plan->counts[source.shard];
  const bool names_measurements = !reader.selection().measurements.empty();
  Status read = reader.Read(source, &plan->rejections, [&](const SelectedValues& selected) {
    const std::vector<std::int64_t>& times = selected.column.times;
    PlannedPolicyValues& policy = plan->policies[source.policy];
    plan->values += times.size();
    policy.values += times.size();
    counts[names_measurements ? selected.measurement : std::string()] += times.size();
    policy.times = {std::min(policy.times.first, times.front()),
                    std::max(policy.times.last, times.back())};
    const model::ShardGroup* previous = nullptr;
    for (const std::int64_t time : times) {
      const model::ShardGroup* group = FindGroupToWrite(live_policy, time);
      if (group == nullptr) {
        ++policy.values_without_group;
      } else if (group != previous) {
        plan->shards.insert(ShardOfSeries(*group, selected.series).id);
      }
      previous = group;
    }
    return Status();
  });
  if (plan->values + plan->rejections.total() > seen_before) plan->sources.push_back(source);
  return read;
}

}  // namespace almanac::backup
