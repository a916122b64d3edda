// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Readiness at this moment, which includes the absences that no report of the census has yet.
//
// Layer: supervisor/fitness. Never blocks.
#pragma once

#include "supervisor/census/census.h"
#include "supervisor/fitness/readiness.h"

namespace almanac::supervisor::fitness {

/// Whether the node is kept from clients because it may have been away since `evidence`.
[[nodiscard]] bool CountsAsStarting(const Census& census, const Evidence& evidence, NodeId id);

/// The leader's answer to GET /data-ready.
[[nodiscard]] Readiness ReadinessNow(const Census& census, Evidence evidence, NodeId asked);

/// How long after its last contact with a leader a server still refuses a node.
inline constexpr std::chrono::seconds kRefusalWithoutLeaderMax{10};

/// The answer of a server that has got none from a leader. It refuses only a node that is owed
/// handoff, and only while it reaches another node that is not barred, or that unlike this one is
/// owed only by silent senders.
[[nodiscard]] Readiness ReadinessWithoutLeader(const Census& census, const Evidence& evidence,
                                               NodeId asked, Instant now);

}  // namespace almanac::supervisor::fitness
