// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Waits for the continuous queries to leave a data node that is about to stop.
//
// Layer: server/maintenance. Blocking: for worker threads.
#pragma once

#include <string>

#include "base/clock.h"
#include "server/leases/leases.h"
#include "server/maintenance/maintenance_step.h"

namespace almanac::server {

/// When a data node is confirmed, adds an obstacle while its stop would harm the queries, or a
/// warning if no node can take over. A dry run only warns. Blocks for a few seconds at most.
void AwaitQuerier(const MaintenanceEnvironment& env, const MaintenanceRequest& request,
                  MaintenanceOutcome* outcome);

/// Waits a few seconds for a draining node to hand the queries over. Returns a warning if
/// its removal can still leave a gap, and otherwise an empty text.
[[nodiscard]] std::string AwaitDrainedQuerier(Leases& leases, const Clock& clock,
                                              const model::Node& node);

}  // namespace almanac::server
