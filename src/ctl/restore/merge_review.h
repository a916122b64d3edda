// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What `restore -merge` says before and after its writes: the plan, the obstacles, and the values
// that it cannot store.
//
// Layer: ctl. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "backup/merge/merge_plan.h"
#include "backup/restore/target_nodes.h"
#include "ctl/errors.h"

namespace almanac::ctl {

/// The cluster as a merge finds it.
struct MergeTarget {
  model::PublicState state;
  backup::TargetNodes nodes;
  std::map<ShardId, std::uint64_t> jobs;  ///< The job that holds each shard.
};

/// As flags that a shell accepts, such as "-db telegraf -measurement cpu".
[[nodiscard]] std::string DescribeMergeSelection(const backup::MergeSelection& selection);

/// The error for a selection without values. `measurements` are those of the selected shards.
[[nodiscard]] CommandError ExplainEmptySelection(const backup::MergeSelection& selection,
                                                 const std::set<std::string>& measurements);

/// Phrases that follow "Would" or "Will".
[[nodiscard]] std::vector<std::string> DescribeMergePlan(const backup::MergeSelection& selection,
                                                         const backup::MergePlan& plan);
/// Empty if the plan has no truncated group.
[[nodiscard]] std::string WarnOfTruncatedGroups(const backup::MergePlan& plan);

/// The reasons why the plan would not reach every replica now.
[[nodiscard]] std::vector<CommandError> FindMergeObstacles(const Invocation& invocation,
                                                           const backup::MergeSelection& selection,
                                                           const backup::MergePlan& plan,
                                                           const MergeTarget& target);

struct RejectionReport {
  std::vector<std::string> phrases;  ///< Such as "20 values of field ...: the field is float ...".
  std::string json;                  ///< A list.
};
[[nodiscard]] RejectionReport DescribeRejections(const std::string& database,
                                                 const backup::Rejections& rejections);

}  // namespace almanac::ctl
