// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whether a data node would compute a continuous query's results from complete copies.
//
// Layer: supervisor/gaps/results. Pure.
#pragma once

#include <expected>
#include <set>
#include <string>

#include "supervisor/fitness/judge.h"
#include "supervisor/gaps/results/rerun_query.h"

namespace almanac::supervisor::gaps {

/// Returns a node that reads all points of the range, or what the recomputation waits for. It
/// prefers `holder`, whose handoff queues may still have the results that are to be replaced.
[[nodiscard]] std::expected<NodeId, std::string> FindFitNode(const fitness::Judge& judge,
                                                             const RerunQuery& query, Range points,
                                                             NodeId holder);

/// The databases in which a run of `runner` could now read a copy that lacks points. The copies on
/// `shaken` count as such.
[[nodiscard]] std::set<std::string> FindExposed(const fitness::Judge& judge,
                                                const QueryCatalog& queries, NodeId runner,
                                                const std::set<NodeId>& shaken);

}  // namespace almanac::supervisor::gaps
