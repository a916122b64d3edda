// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of a maintenance step that waits for the continuous queries to leave a data node.
//
// Layer: server/maintenance. Blocking: for worker threads.
#pragma once

#include "base/clock.h"
#include "server/leases/leases.h"
#include "server/maintenance/maintenance_step.h"

namespace almanac::server {

/// Adds an obstacle while the node's stop would harm the queries, and after a minute a warning
/// instead. It acts only when a data node is confirmed, and blocks for a few seconds at most.
void AwaitQuerier(Leases& leases, const Clock& clock, const MaintenanceRequest& request,
                  MaintenanceOutcome* outcome);

}  // namespace almanac::server
