// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells the gateways of a new leader. Each holds a request open at the former leader, and would
// wait for its timeout if that host is off. Until then, it would not learn which members are down.
//
// Layer: supervisor/gateways.
#pragma once

#include <functional>
#include <string>

#include "store/leader_term.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// Sends wire::kLeaderHintHeader to the node with the first address. It must not block.
using SendLeaderHint = std::function<void(const std::string& node, const std::string& leader)>;

/// Sends the hints that are due in the first seconds of the term. Call it a few times a second,
/// from one thread.
void SendLeaderHints(store::LeaderTerm& term, const store::Store& store, const CensusReport& report,
                     Instant now, const SendLeaderHint& send);

}  // namespace almanac::supervisor
