// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the copies that may have failed to open before any listing has shown them, as after a power
// cut that follows a shard's first write. Such a copy has no baseline, and its node omits it like
// one that was never written. Only an empty write tells the two apart.
//
// Layer: server/shards. Pure.
#pragma once

#include <vector>

#include "server/census/census_report.h"

namespace almanac::server {

/// Whether writes have failed since the node's start, and some points have reached no copy. A
/// client's errors can cause that too.
[[nodiscard]] bool HasUnstoredWrites(const datanode::NodeStatistics& statistics);

/// The newest few shards of the node, up to `last`, whose groups have begun and that no owner has
/// ever listed. It visits every shard group.
[[nodiscard]] std::vector<datanode::ShardPath> FindUnseenCopies(const CensusReport& report,
                                                                NodeId node, ShardId last);

}  // namespace almanac::server
