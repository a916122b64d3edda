// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the writes that the node has yet to deliver to other nodes.
//
// Layer: gateway. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/os/file_system.h"
#include "base/strong_id.h"

namespace almanac::gateway {

/// Those of the sorted shards for which a handoff queue holds points, each with a target's id.
[[nodiscard]] Result<std::map<ShardId, std::string>> FindQueuedShards(
    FileSystem& files, const std::string& directory, const std::vector<ShardId>& shards);

/// The connections of this host to those ports that are opening, or whose bytes have not all
/// arrived.
[[nodiscard]] Result<std::set<std::string>> FindSendingSockets(
    const std::vector<std::uint32_t>& ports);

}  // namespace almanac::gateway
