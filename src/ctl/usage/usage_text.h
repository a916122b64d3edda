// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Prints the reports of `usage`.
//
// Layer: ctl.
#pragma once

#include <ostream>
#include <vector>

#include <boost/json/object.hpp>

#include "backup/usage/breakdown.h"

namespace almanac::ctl {

/// `usage` has the form of GET /usage. A column whose figure no database has is left out.
void PrintDatabaseUsage(const boost::json::object& usage, std::ostream& out);

/// Without `prints_all`, it prints only the largest measurements and those with the most series.
void PrintMeasurementUsage(const std::vector<backup::MeasurementUsage>& measurements,
                           bool prints_all, std::ostream& out);
/// The JSON array.
[[nodiscard]] std::string MeasurementUsageJson(
    const std::vector<backup::MeasurementUsage>& measurements);

}  // namespace almanac::ctl
