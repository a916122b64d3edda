// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Has the leader compare the replicas of the shards that a backup is about to copy.
//
// Layer: ctl.
#pragma once

#include <vector>

#include "backup/plan.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// Lets the leader's verdicts replace the comparison, where backup::ReuseVerdict() allows it.
void ReuseVerdicts(Invocation& invocation, const backup::Listings& listings,
                   const std::vector<backup::ShardWork*>& shards);

/// Calls backup::SkipComparison() for the shards whose owners the leader finds fit. If the leader
/// cannot say, it prints a warning and skips none.
void SkipComparisons(Invocation& invocation, const std::vector<backup::ShardWork*>& shards);

/// Sets `are_copies_equal` and `has_conflicts`. A shard that was not compared keeps both false, so
/// that all of its copies are saved. The job is cancelled if it does not advance for `patience`.
void CompareCopies(Invocation& invocation, const std::vector<backup::ShardWork*>& shards,
                   Duration patience);

}  // namespace almanac::ctl
