// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the status says of a data node that has returned, and may still be owed hinted handoff.
//
// Layer: server/health. Pure.
#pragma once

#include <optional>

#include "server/health/health.h"
#include "supervisor/fitness/judge.h"

namespace almanac::server {

/// Returns the reason `data-node-catching-up`, if it applies to the node.
[[nodiscard]] std::optional<HealthReason> CatchUpReason(const supervisor::fitness::Judge& judge,
                                                        const supervisor::DataNodeReport& node);

}  // namespace almanac::server
