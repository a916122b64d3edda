// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The data nodes as one backup sees them, and work that runs on all of them at once.
//
// Layer: backup.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "backup/plan.h"
#include "datanode/client.h"
#include "datanode/handoff.h"
#include "model/node.h"

namespace almanac::backup {

/// Tasks, grouped by the data node that they send requests to. One node's tasks are a lane.
using Lanes = std::map<NodeId, std::vector<std::function<void()>>>;
/// Runs each lane's tasks in order, and up to eight lanes at once. Returns when all have run.
void RunLanes(const Lanes& lanes);

struct QueueDoubts {
  std::map<ShardId, std::vector<std::string>> doubts;
  std::map<std::string, std::string> unseen;  ///< By node: why it did not show its queues.
};

/// Call is thread-safe; List and AwaitQueues are thread-compatible.
class Nodes {
 public:
  Nodes(datanode::Client client, const std::vector<model::Node>& nodes);

  [[nodiscard]] const datanode::Client& client() const { return client_; }
  [[nodiscard]] const std::string& AddressOf(NodeId node) const {
    return nodes_.at(node).tcp_address;
  }

  /// A node whose listing has failed once is not asked again, so that it costs one timeout.
  [[nodiscard]] Listings List();

  /// Waits until each present handoff queue of `shards` has been seen absent once, which proves
  /// that its earlier writes were delivered. It does not wait for a queue whose target is down.
  /// Before each pause it calls `on_wait`, which may remove shards that no longer matter.
  [[nodiscard]] QueueDoubts AwaitQueues(const datanode::HandoffProbe& probe,
                                        std::set<ShardId> shards, Duration patience,
                                        const std::function<void(std::set<ShardId>*)>& on_wait);

  /// Runs `call` unless the node is down. After a failure, a node that no longer responds counts
  /// as down, so that it costs one timeout and not one for each of its shards.
  [[nodiscard]] Status Call(NodeId node, const std::function<Status(const std::string&)>& call);

 private:
  [[nodiscard]] std::map<NodeId, datanode::HandoffQueues> ListQueues(
      const datanode::HandoffProbe& probe, const std::set<NodeId>& asked) const;

  const datanode::Client client_;
  std::map<NodeId, model::Node> nodes_;
  Listings failed_;  ///< Only List and AwaitQueues use it.
  std::mutex mutex_;
  std::map<NodeId, Error> down_;  ///< Guarded by mutex_.
};

}  // namespace almanac::backup
