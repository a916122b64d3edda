// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What data nodes really have of the shards that they own.
//
// Layer: server/census. Blocking: for worker threads.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/thread.h"
#include "base/strong_id.h"
#include "datanode/node_observer.h"
#include "store/store.h"

namespace almanac::supervisor {

/// What data nodes said of their copies, by shard and owner.
using HeldCopies = std::map<std::pair<ShardId, NodeId>, datanode::HeldShard>;

struct Inventory {
  HeldCopies copies;
  /// Why a data node listed nothing.
  std::map<NodeId, std::string> failures;
};

/// Asks all data nodes, many at once, by `pool`; waits half a minute at most. kClosed, and
/// kExhausted where `pool` is too busy: nothing is known of any node.
[[nodiscard]] Result<Inventory> TakeInventory(const store::Store& store,
                                              datanode::NodeObserver& observer, WorkerPool& pool,
                                              const Clock& clock, const std::stop_token& stop);

}  // namespace almanac::supervisor
