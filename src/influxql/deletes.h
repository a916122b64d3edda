// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the conditions of DELETE and DROP SERIES that a data node would misread.
//
// A node takes each comparison of a tag that is not `=` for `!=`, and a name in place of a value
// for another tag. It applies each comparison of the time to the whole statement, even beside an
// OR.
//
// Layer: influxql. Pure.
#pragma once

#include <string_view>

namespace almanac::influxql {

/// Why such a statement of the query could delete points that it does not name; empty if none can.
[[nodiscard]] std::string_view WhyDeleteIsMisread(std::string_view query);

}  // namespace almanac::influxql
