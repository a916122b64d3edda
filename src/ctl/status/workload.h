// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the data nodes are doing, for the screen of `status`.
//
// Layer: ctl.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "ctl/output/table.h"

namespace almanac::ctl {

struct WorkloadTable {
  std::string total;  ///< "1200 points/s, 3.5 queries/s"; empty if no node has a workload.
  TableRow headings;
  /// One for each node with a workload: those with failed writes first, then those with queued
  /// handoff, then the busiest.
  std::vector<TableRow> rows;
};

/// A rate above zero never prints as 0, and an unknown one prints as "-".
[[nodiscard]] std::string RateText(std::optional<double> rate);

/// `nodes` are the "data_nodes" of GET /cluster-status.
[[nodiscard]] WorkloadTable WorkloadOf(std::vector<boost::json::object> nodes);

}  // namespace almanac::ctl
