// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which owner's files a new replica starts from.
//
// Layer: server/shards. Pure.
#pragma once

#include "server/census/census_report.h"

namespace almanac::server {

/// `source`, unless another running owner's copy is better: one that verification has not found
/// incomplete, or that lacks fewer values. Without a current verdict, a much larger listed size
/// counts as a hint. `census` has the sizes, and may be older than `cluster`.
[[nodiscard]] NodeId BestDonor(const model::Cluster& cluster, const CensusReport& census,
                               ShardId shard, NodeId source);

}  // namespace almanac::server
