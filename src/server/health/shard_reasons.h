// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The reasons of /health that concern shards.
//
// Layer: server/health. Pure.
#pragma once

#include <vector>

#include "server/health/health.h"
#include "supervisor/census/census_report.h"

namespace almanac::server {

/// Lost replicas only degrade the verdict: this server still serves.
[[nodiscard]] std::vector<HealthReason> ShardReasons(const supervisor::CensusReport& report);

/// For the status only. Empty, or one reason.
[[nodiscard]] std::vector<HealthReason> LostShardReasons(const model::Cluster& cluster,
                                                         const supervisor::CensusReport& report);

/// Counts the lost shards that the census finds healthy, because a later write has created them
/// again. They still lack their earlier points.
[[nodiscard]] std::size_t CountHealthyButLost(const supervisor::CensusReport& report);

[[nodiscard]] HealthReason IdleRestoreReason(const IdleRestore& restore);

}  // namespace almanac::server
