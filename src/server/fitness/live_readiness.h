// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Readiness at this moment, which includes the absences that no report of the census has yet.
//
// Layer: server/fitness. Never blocks.
#pragma once

#include "server/census/census.h"
#include "server/fitness/readiness.h"

namespace almanac::server::fitness {

/// Whether the node is kept from clients because it may have been away since `evidence`.
[[nodiscard]] bool CountsAsStarting(const Census& census, const Evidence& evidence, NodeId id);

/// The leader's answer to GET /data-ready.
[[nodiscard]] Readiness ReadinessNow(const Census& census, Evidence evidence, NodeId asked);

}  // namespace almanac::server::fitness
