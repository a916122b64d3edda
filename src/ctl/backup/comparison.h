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

/// Sets `are_copies_equal` and `has_conflicts`. A shard that was not compared keeps both false, so
/// that all of its copies are saved. The job is cancelled if it finishes no shard for `patience`
/// plus an allowance for the size of the largest.
void CompareCopies(Invocation& invocation, const std::vector<backup::ShardWork*>& shards,
                   Duration patience);

}  // namespace almanac::ctl
