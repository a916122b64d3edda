// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks that the data nodes can connect to the destinations of a plan. The leader relays each
// copy, so a move succeeds without those connections, but queries and writes need them afterwards.
//
// Layer: supervisor/orders. Blocking: for worker threads.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/error.h"
#include "model/cluster.h"
#include "model/jobs/shard_task.h"

namespace almanac::supervisor {

struct CensusReport;

/// As datanode::Client::TestConnection().
using ConnectionProbe =
    std::function<Result<std::string>(const std::string& address, const std::string& peer)>;

/// Asks each idle node to connect to each node that `tasks` make a new owner, and returns warnings.
/// A failed connection is kPrecondition, unless the tasks `restore_replicas` or the asked node is
/// draining. Without a probe, it checks nothing.
[[nodiscard]] Result<std::vector<std::string>> CheckReachability(
    const ConnectionProbe& probe, const model::Cluster& cluster, const CensusReport& census,
    const std::vector<model::ShardTask>& tasks, bool restore_replicas);

}  // namespace almanac::supervisor
