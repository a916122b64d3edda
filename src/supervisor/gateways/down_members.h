// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The members that the leader names to the gateways as down. A gateway then probes them.
//
// Layer: supervisor/gateways.
#pragma once

#include <cstdint>

#include "consensus/types.h"
#include "supervisor/census/census.h"
#include "wire/gateway_protocol.h"

namespace almanac::supervisor {

/// `raft` is the leader's status. A leader that hears no majority names no member, because the
/// fault may be its own. Never blocks.
[[nodiscard]] wire::DownMembers FindDownMembers(const model::Cluster& cluster,
                                                const consensus::MemberStatus& raft,
                                                const Census& census);

/// Returns 0 if no member is down.
[[nodiscard]] std::uint64_t HashOfDownMembers(const wire::DownMembers& down);

}  // namespace almanac::supervisor
