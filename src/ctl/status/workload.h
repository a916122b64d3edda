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
  /// The rates of the whole cluster. It is empty if no node has a workload.
  std::string total;
  TableRow headings;
  /// Each node with a workload has a row. Those with failed writes come first, then those with
  /// queued handoff, then the busiest.
  std::vector<TableRow> rows;
};

/// A rate above zero never prints as 0, and an unknown one prints as "-".
[[nodiscard]] std::string RateText(std::optional<double> rate);

/// `status` is the response of GET /cluster-status.
[[nodiscard]] WorkloadTable WorkloadOf(const boost::json::object& status);

}  // namespace almanac::ctl
