// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the copies that may have failed to open before any listing has shown them, as after a power
// cut that follows a shard's first write. Such a copy has no baseline, and its node omits it like
// one that was never written. Only an empty write tells the two apart. That write creates a copy
// that was never written, so it needs evidence that writes fail to reach one.
//
// The same write shows that a lost shard only fails to open, so that its repair can end the loss.
//
// Layer: supervisor/losses. Pure.
#pragma once

#include <set>
#include <vector>

#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// The newest few shards of the node, up to `last`, that are lost or were never listed, and that
/// failed writes may have been meant for. `probed` are left out, and count towards the limit. It
/// visits every shard group if the node has failed writes.
[[nodiscard]] std::vector<datanode::ShardPath> FindUnseenCopies(const CensusReport& report,
                                                                const DataNodeReport& node,
                                                                ShardId last,
                                                                const std::set<ShardId>& probed);

}  // namespace almanac::supervisor
