// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which points can appear twice after a truncation of the shard groups (docs/data_nodes.md).
//
// Layer: server/api.
#pragma once

#include <string>

#include "model/cluster.h"
#include "supervisor/census/census.h"

namespace almanac::server {

/// Names the continuous queries that write a result more than once, if truncating `before` at `at`
/// cuts any group. Otherwise it returns an empty text.
[[nodiscard]] std::string WarnOfRewritingQueries(const model::Cluster& before, model::UnixNanos at);

/// That warning, after one about the groups that have points. Empty if neither applies. It lists
/// the data nodes, and therefore blocks, unless `census` is null.
[[nodiscard]] std::string WarnOfTruncation(supervisor::Census* census, const model::Cluster& before,
                                           model::UnixNanos at);

}  // namespace almanac::server
