// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the backups that hold the earlier points of shards whose loss an operator has accepted.
//
// Layer: ctl. The leader records a shard as given up only until a write gives it points again,
// which on a busy cluster takes seconds. The events since the previous backup reveal those shards.
#pragma once

#include <set>

#include "backup/repository.h"
#include "ctl/connection/current_metadata.h"

namespace almanac::ctl {

struct BackedUpShards {
  std::set<ShardId> all;       ///< The live shards of the backup's selection.
  std::set<ShardId> given_up;  ///< Those that the leader has reported as given up.
};

/// Sets `earlier_points` and `events_until` of a manifest whose `files` are complete and sorted. If
/// the events cannot be read, it prints a warning and sets `may_miss_loss`.
[[nodiscard]] Status RecordAcceptedLosses(Invocation& invocation, const CurrentMetadata& metadata,
                                          const backup::Repository& repository,
                                          const BackedUpShards& shards, backup::Manifest* manifest);

}  // namespace almanac::ctl
