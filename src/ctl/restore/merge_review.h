// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The messages of `restore -merge` before and after its writes: the plan, the obstacles, and the
// values that it cannot store.
//
// Layer: ctl. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "backup/merge/merge_plan.h"
#include "backup/restore/target_nodes.h"
#include "ctl/errors.h"

namespace almanac::ctl {

/// The state of the cluster into which `restore -merge` writes.
struct MergeTarget {
  model::PublicState state;
  backup::TargetNodes nodes;
  /// The id of the unfinished job, for each shard that has one.
  std::map<ShardId, std::uint64_t> jobs;
};

/// Formats the selection as flags, quoted for a shell, such as "-db telegraf -measurement cpu".
[[nodiscard]] std::string DescribeMergeSelection(const backup::MergeSelection& selection);

/// Returns the error for a selection that matches no values. `measurements` are the names found in
/// the selected shards, from which it suggests one.
[[nodiscard]] CommandError ExplainEmptySelection(const backup::MergeSelection& selection,
                                                 const std::set<std::string>& measurements);

/// Describes the plan in phrases that the caller prints after "Would" or "Will".
[[nodiscard]] std::vector<std::string> DescribeMergePlan(const backup::MergeSelection& selection,
                                                         const backup::MergePlan& plan);
/// Returns the reasons why the merge could not write to every replica now.
[[nodiscard]] std::vector<CommandError> FindMergeObstacles(const Invocation& invocation,
                                                           const backup::MergeSelection& selection,
                                                           const backup::MergePlan& plan,
                                                           const MergeTarget& target);

struct RejectionReport {
  std::vector<std::string> phrases;  ///< Such as "20 values of field ...: the field is float ...".
  boost::json::array json;           ///< The same for -o json.
};
[[nodiscard]] RejectionReport DescribeRejections(const std::string& database,
                                                 const backup::Rejections& rejections);

}  // namespace almanac::ctl
