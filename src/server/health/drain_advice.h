// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The advice for a drain that keeps `heal` from restoring replicas.
//
// Layer: server/health. Pure.
#pragma once

#include "server/health/health.h"

namespace almanac::server {

/// The last command of `reason` must be a heal. If only draining nodes could take a missing
/// replica, this names them, and inserts the commands that end their drains before the heal.
void NameDrainsBeforeHeal(const supervisor::CensusReport& report, HealthReason* reason);

}  // namespace almanac::server
