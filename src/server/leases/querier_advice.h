// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What `status` and `maintenance start` say about nodes that are unsafe for continuous queries.
//
// Layer: server/leases. Pure.
#pragma once

#include <string>
#include <vector>

#include "supervisor/fitness/judge.h"

namespace almanac::server {

struct RestartAdvice {
  std::string cause;    ///< Names the nodes, and why they get no lease.
  std::string address;  ///< Of the node whose restart costs least.
  /// Names that node, the outage of its restart, and the deadline for recomputing the gap.
  std::string remedy;
  bool needs_outage = false;
};

/// A time, or "their creation" if the queries have not run since then.
[[nodiscard]] std::string FormatGapStart(WallTime start);
/// Names the results that the stop of a node can leave missing, and how to compute them.
[[nodiscard]] std::string DescribeGap(WallTime start);

/// `unsafe` is not empty. `gap_start` is when the gap in the results began, or would begin. Visits
/// every shard group.
[[nodiscard]] RestartAdvice AdviseRestart(const supervisor::fitness::Judge& judge,
                                          const std::vector<NodeId>& unsafe, WallTime gap_start);

}  // namespace almanac::server
