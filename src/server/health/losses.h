// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands that give up points or a member, each with what would be lost.
//
// Layer: server/health. Pure.
#pragma once

#include <string>

#include "server/health/health.h"
#include "supervisor/census/census_report.h"

namespace almanac::server {

/// Returns the command `remove-meta -force`. It is sent to the server `through`, if one is named.
[[nodiscard]] DangerousCommand ServerRemoval(const std::string& http_address,
                                             const std::string& raft_address,
                                             const std::string& through = "");

/// Returns the command `remove-data -force` for a node that is down.
[[nodiscard]] DangerousCommand DataNodeRemoval(const supervisor::CensusReport& census,
                                               const supervisor::DataNodeReport& node);

/// Adds the merge of the node's stray copies and, as dangerous, the deletion of the other strays.
void AddStrayCommands(const supervisor::DataNodeReport& node, HealthReason* reason);

}  // namespace almanac::server
