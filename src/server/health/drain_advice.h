// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The advice for a drain, or a lack of nodes, that keeps `heal` from restoring replicas.
//
// Layer: server/health. Pure.
#pragma once

#include "server/health/health.h"

namespace almanac::server {

/// The last command of `reason` must be a heal. If only draining nodes could take a missing
/// replica, this names them, and inserts the commands that end their drains before the heal.
void NameDrainsBeforeHeal(const supervisor::CensusReport& report, HealthReason* reason);

/// Whether `heal` would fail, because a shard with a down owner wants more replicas than there are
/// running nodes. If `owner` is set, only its shards count.
[[nodiscard]] bool LacksNodesForHeal(const supervisor::CensusReport& report, NodeId owner = {});
/// The step to advise in that case.
inline constexpr const char* kAddNodeFirst =
    "first add a data node with add-data, because the running ones are too few, and then ";

}  // namespace almanac::server
