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

/// A task for each suspected copy of which another owner has just listed an unsuspected one, and
/// for each refill that a node's failure has ended. The job may have no tasks.
[[nodiscard]] model::StartJob PlanRefills(const LossFacts& facts,
                                          const LostCopies::Suspects& suspects);

/// The records of refills whose nodes have stopped since, or that have failed. Such a node may
/// return with its old files, which can hold deleted points. Without a record they are a stray.
[[nodiscard]] model::ForgetCopies OutdatedRefillRecords(const LossFacts& facts);

}  // namespace almanac::server
