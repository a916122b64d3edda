// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Prints the reports of `usage`.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <ostream>
#include <vector>

#include <boost/json/object.hpp>

#include "backup/usage/breakdown.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// Where a report's sizes come from: the data nodes' shard listings, or the shards' TSM files.
enum class UsageSource : std::uint8_t { kListings, kShardFiles };

/// Prints what the sizes of a report leave out, and adds that to its JSON.
void ReportUncountedFiles(Invocation& invocation, UsageSource source);

/// Prints `usage`, which has the format of a response to GET /usage. A column is left out if the
/// databases have no value for it.
void PrintDatabaseUsage(const boost::json::object& usage, std::ostream& out);

/// Without `prints_all`, it prints only the largest measurements and those with the most series.
void PrintMeasurementUsage(const std::vector<backup::MeasurementUsage>& measurements,
                           bool prints_all, std::ostream& out);
/// Returns the measurements as a JSON array.
[[nodiscard]] boost::json::array MeasurementUsageJson(
    const std::vector<backup::MeasurementUsage>& measurements);

}  // namespace almanac::ctl
