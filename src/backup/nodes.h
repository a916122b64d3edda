// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The data nodes as one backup sees them, and work that runs on all of them at once.
//
// Layer: backup.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/plan.h"
#include "datanode/client.h"
#include "datanode/handoff.h"
#include "datanode/witness.h"
#include "model/node.h"

namespace almanac::backup {

/// For a datanode::Witness.
[[nodiscard]] std::vector<datanode::NodeAddresses> AddressesOf(
    const std::vector<model::Node>& nodes);

/// Tasks, grouped by the data node that they send requests to. One node's tasks are a lane.
using Lanes = std::map<NodeId, std::vector<std::function<void()>>>;
/// Runs each lane's tasks in order, and up to eight lanes at once. Returns when all have run.
void RunLanes(const Lanes& lanes);

struct QueueDoubts {
  std::map<ShardId, std::vector<std::string>> doubts;
  std::map<std::string, std::string> unseen;  ///< By node: why it did not show its queues.
};

/// Thread-safe, except that List and AwaitQueues must run alone.
class Nodes {
 public:
  /// `probe` outlives it.
  Nodes(datanode::Client client, const datanode::HandoffProbe& probe,
        const std::vector<model::Node>& nodes);

  [[nodiscard]] const datanode::Client& client() const { return client_; }
  [[nodiscard]] const std::string& AddressOf(NodeId node) const {
    return nodes_.at(node).tcp_address;
  }

  /// A node whose listing has failed once is not asked again, so that it costs one timeout.
  [[nodiscard]] Listings List();

  /// Waits until each present handoff queue of `shards` has been seen absent once, which proves
  /// that its earlier writes were delivered. It does not wait for a queue whose target is down.
  /// Before each pause it calls `on_wait`, which may remove shards that no longer matter.
  [[nodiscard]] QueueDoubts AwaitQueues(std::set<ShardId> shards, Duration patience,
                                        const std::function<void(std::set<ShardId>*)>& on_wait);

  /// Runs `call` unless the node is down. After a failure, a node that no longer responds counts
  /// as down, so that it costs one timeout and not one for each of its shards.
  [[nodiscard]] Status Call(NodeId node, const std::function<Status(const std::string&)>& call);

  /// Tries a flush, without a proof.
  [[nodiscard]] Status Flush(const std::string& address, ShardId shard);
  /// The stream may end early without an error; only Confirm tells.
  [[nodiscard]] Result<std::unique_ptr<datanode::ShardStream>> Open(
      const std::string& address, const datanode::ShardPath& shard,
      datanode::StreamOptions options);
  /// For Confirm, right after Open. Nothing for a cold copy, whose listing is enough.
  [[nodiscard]] std::optional<datanode::ShardCounters> ReadCounters(const std::string& address,
                                                                    ShardId shard);
  /// Whether `files` are all that the copy had at the last List, or since. A copy that is still as
  /// it was listed costs no request.
  [[nodiscard]] Result<datanode::Testimony> Confirm(
      const ShardWork& shard, NodeId node, const datanode::FileTally& files,
      const std::optional<datanode::ShardCounters>& counters = std::nullopt);

 private:
  [[nodiscard]] Listing ListingOf(const std::string& address);
  [[nodiscard]] std::map<NodeId, datanode::HandoffQueues> ListQueues(
      const std::set<NodeId>& asked) const;
  [[nodiscard]] bool Responds(const std::string& address) const;
  /// Repeats a call to the witness while a running delete keeps it from reopening a copy, or
  /// an upload keeps the node from listing. A node that still lists nothing then counts as down.
  template <typename Ask>
  [[nodiscard]] auto Patiently(const std::string& address, const Ask& ask);
  [[nodiscard]] Status GuardFlush(const std::string& address, ShardId shard);

  const datanode::Client client_;
  const datanode::HandoffProbe& probe_;
  std::map<NodeId, model::Node> nodes_;
  datanode::Witness witness_;
  Instant listed_since_ = datanode::NodeFigures::kNow;  ///< When the last List began.
  std::atomic<int> delete_pauses_ = 0;
  Listings failed_;  ///< Only List and AwaitQueues use it.
  std::mutex mutex_;
  std::map<NodeId, Error> down_;  ///< Guarded by mutex_.
};

}  // namespace almanac::backup
