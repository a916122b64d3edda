// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Waits for the end of the moves and restarts that have given shards of a backup a doubt, so that
// the backup can read those shards again. A backup thus never has to keep a job from running.
//
// Layer: ctl.
#pragma once

#include <optional>
#include <set>

#include "backup/manifest.h"
#include "base/strong_id.h"
#include "ctl/invocation.h"
#include "datanode/client.h"
#include "model/cluster.h"

namespace almanac::ctl {

struct Disturbance {
  std::set<ShardId> shards;
  /// The nodes that did not respond when the backup began. It does not wait for them.
  std::set<NodeId> absent;
};

/// Waits until no job holds one of the shards and their owners respond, or until `deadline`.
/// Returns the metadata of that moment, or nothing if no server sends it.
[[nodiscard]] std::optional<model::PublicState> AwaitRest(Invocation& invocation,
                                                          const datanode::Client& client,
                                                          const backup::Selection& selection,
                                                          const Disturbance& disturbance,
                                                          Deadline deadline);

}  // namespace almanac::ctl
