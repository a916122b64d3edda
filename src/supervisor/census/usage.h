// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Computes the size, series and write rate of each database from the census's listings and
// statistics.
//
// Layer: supervisor/census. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "model/cluster.h"

namespace almanac::supervisor {

struct CensusReport;

/// The listed size of a database or a retention policy. It includes write-ahead logs.
struct NamedSize {
  std::string name;
  std::uint64_t bytes = 0;      ///< The sum over the largest replica of each shard.
  std::uint64_t all_bytes = 0;  ///< The sum over all replicas.
  std::set<NodeId> owners{};
};

struct DatabaseSize {
  NamedSize total;
  std::vector<NamedSize> policies{};  ///< The largest first.
};

[[nodiscard]] NamedSize SizeOfPolicy(const CensusReport& census,
                                     const model::RetentionPolicy& policy);
/// Returns the largest database first. It visits every shard group, so call it on a worker thread.
[[nodiscard]] std::vector<DatabaseSize> SizesOfDatabases(const CensusReport& census);

/// Returns each database's number of series on the data node that has the most. The total is
/// unknown, because nodes do not report which series they share. Returns nothing if no node has
/// sent its statistics.
[[nodiscard]] std::optional<std::map<std::string, std::uint64_t>> SeriesOfDatabases(
    const CensusReport& census);
/// Returns the points per second of each database, counting only the busiest replica of each shard.
/// Returns nothing until some node has sent its statistics twice.
[[nodiscard]] std::optional<std::map<std::string, double>> RatesOfDatabases(
    const CensusReport& census);

}  // namespace almanac::supervisor
