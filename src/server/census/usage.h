// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What each database takes on the data nodes, by the listings and statistics that the census has.
//
// Layer: server/census. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "model/cluster.h"

namespace almanac::server {

struct CensusReport;

/// The listed size of a database or a retention policy. It includes write-ahead logs.
struct NamedSize {
  std::string name;
  std::uint64_t bytes = 0;      ///< Of the largest replica of each shard.
  std::uint64_t all_bytes = 0;  ///< Of all owners' copies.
};

struct DatabaseSize {
  NamedSize total;
  std::vector<NamedSize> policies{};  ///< The largest first.
};

[[nodiscard]] NamedSize SizeOfPolicy(const CensusReport& census,
                                     const model::RetentionPolicy& policy);
/// The largest first. A pass over all groups: for worker threads.
[[nodiscard]] std::vector<DatabaseSize> SizesOfDatabases(const CensusReport& census);

/// By database: its series on the data node that has the most. Nodes do not report which series
/// they share, so no total is known. Nothing if no node has shown its statistics.
[[nodiscard]] std::optional<std::map<std::string, std::uint64_t>> SeriesOfDatabases(
    const CensusReport& census);
/// By database: the points per second, where a shard counts with its busiest replica. Nothing until
/// a node has shown its statistics twice.
[[nodiscard]] std::optional<std::map<std::string, double>> RatesOfDatabases(
    const CensusReport& census);

}  // namespace almanac::server
