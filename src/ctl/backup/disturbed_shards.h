// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A shard move or a node restart during a backup can give a shard a doubt: its archive may lack
// acknowledged points. This file waits until the move or restart has ended, so that the backup can
// read the shard again. A backup therefore never has to block a shard job.
//
// Layer: ctl.
#pragma once

#include <chrono>
#include <optional>
#include <set>

#include "backup/manifest.h"
#include "base/strong_id.h"
#include "ctl/invocation.h"
#include "datanode/client.h"
#include "model/cluster.h"

namespace almanac::ctl {

/// How long the progress of other jobs can prolong one wait of a backup. That is enough to move a
/// shard of 100 GB, but a rebalance that takes days must not prevent the nightly backup.
inline constexpr std::chrono::hours kOtherJobsWaitMax{4};

struct DisturbedShards {
  std::set<ShardId> shards;
  /// The nodes that did not respond when the backup began. The backup does not wait for them.
  std::set<NodeId> absent;
};

/// Waits until no shard job has work left on the shards and their owners respond, or until
/// no such job has advanced for `patience`. Returns the metadata at that moment, or nullopt if no
/// server confirms current metadata.
[[nodiscard]] std::optional<model::PublicState> AwaitShardsSettled(
    Invocation& invocation, const datanode::Client& client, const backup::Selection& selection,
    const DisturbedShards& disturbance, Duration patience);

}  // namespace almanac::ctl
