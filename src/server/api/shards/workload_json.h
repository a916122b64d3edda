// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Formats the data nodes' workload and the databases' sizes as JSON.
//
// Layer: server/api. Pure.
#pragma once

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "server/health/cluster_status.h"

namespace almanac::server {

/// Adds `user_bytes`, `listing_age_seconds` and `workload` to a data node of /cluster-status.
void AddNodeObservations(const ClusterFacts& facts, const supervisor::DataNodeReport& node,
                         boost::json::object* out);

/// The samples of the last hour, oldest first.
[[nodiscard]] boost::json::array WorkloadHistoryJson(const supervisor::NodeActivity& activity,
                                                     WallTime now);

/// The response of GET /usage, with the `limit` largest databases.
[[nodiscard]] boost::json::object UsageJson(const supervisor::CensusReport& census,
                                            bool has_statistics, std::size_t limit);

/// The file systems of all members.
[[nodiscard]] boost::json::array DisksJson(const ClusterFacts& facts);

}  // namespace almanac::server
