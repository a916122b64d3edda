// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What `auto-refill` does about lost copies. The tasks are in steps/refill_steps.cc.
//
// Layer: server/shards. Pure.
#pragma once

#include "model/shard_commands.h"
#include "server/shards/losses/lost_copies.h"

namespace almanac::server {

/// Plans a task for each suspected copy, and for each refill that ended because a node failed, if
/// another owner has recently listed a sound copy. The job may have no tasks.
[[nodiscard]] model::StartJob PlanRefills(const LossFacts& facts,
                                          const LostCopies::Suspects& suspects);

/// The copy records to drop because their refill failed or their node has stopped since. The node
/// may return with old files that hold deleted points; without a record, no sweep merges them.
[[nodiscard]] model::ForgetCopies OutdatedRefillRecords(const LossFacts& facts);

}  // namespace almanac::server
