// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What data nodes really have of the shards that they own.
//
// Layer: server/datanode. Blocking: for worker threads.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/thread.h"
#include "base/strong_id.h"
#include "server/datanode/data_node_rpc.h"
#include "store/store.h"

namespace almanac::server {

/// What data nodes said of their copies, by shard and owner.
using HeldCopies = std::map<std::pair<ShardId, NodeId>, HeldShard>;

/// One that was never taken knows no more than the metadata: every owner has its copy.
struct Inventory {
  bool is_taken = false;
  HeldCopies copies;          ///< By who listed them.
  std::set<NodeId> answered;  ///< Whoever is not here may have anything.
  /// Why each of the other data nodes listed nothing.
  std::map<NodeId, std::string> failures;

  /// What `node` has by now.
  void Add(NodeId node, const std::map<ShardId, HeldShard>& listed);
  /// `node` has nothing of it: it was never written to there, or is gone.
  [[nodiscard]] bool IsWithout(NodeId node, ShardId shard) const;
  /// Whether `other` has what would be lost with the copy on `node`. Owners that don't answer, or
  /// came back with an empty disk, have nothing.
  [[nodiscard]] bool Replaces(NodeId other, NodeId node, ShardId shard) const;
};

/// What the caller says of a removal. Whoever says nothing gets what was recorded: nobody is asked
/// what there is, the last copy of a shard goes like any other, and a data node that has none is an
/// error.
enum class Force { kUnsaid, kNo, kYes };

/// Asks all data nodes, many at once, by `pool`; waits half a minute at most, or a few seconds
/// where one is to leave: somebody waits for that, and who is so slow is nobody to count on. Then
/// `leaving` once more, which may have been written to since; null: nobody leaves. kClosed, and
/// kExhausted where `pool` is too busy: nothing is known of anybody.
[[nodiscard]] Result<Inventory> TakeInventory(const store::Store& store, DataNodeRpc& rpc,
                                              WorkerPool& pool, const Clock& clock,
                                              const model::Node* leaving);

}  // namespace almanac::server
