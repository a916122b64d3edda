// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A backup's access to the data nodes: their lists of shards, their handoff queues, and which of
// them are down. It also runs tasks on several nodes in parallel.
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

/// Returns the nodes' addresses in the form that a datanode::NodeObserver needs.
[[nodiscard]] std::vector<datanode::NodeAddresses> AddressesOf(
    const std::vector<model::Node>& nodes);

/// Tasks, grouped by the data node to which they send requests.
using TasksByNode = std::map<NodeId, std::vector<std::function<void()>>>;
/// Runs each node's tasks in order, for up to eight nodes at once. Returns when all have run.
void RunTasksByNode(const TasksByNode& tasks_by_node);

struct QueueDoubts {
  /// For each shard, a message about each handoff queue that did not drain.
  std::map<ShardId, std::vector<std::string>> doubts;
  std::map<std::string, std::string> unseen;  ///< By node address: why its queues were unreadable.
};

/// Thread-safe, except that List and AwaitQueues must run alone.
class Nodes {
 public:
  /// Whether a shard job is uploading to the node, which blocks its listing and its statistics for
  /// as long as that takes. Thread-safe.
  using IsReceiving = std::function<bool(NodeId)>;

  /// `probe` must outlive this object.
  Nodes(datanode::Client client, const datanode::HandoffProbe& probe,
        const std::vector<model::Node>& nodes, datanode::Witness::Histories histories,
        IsReceiving is_receiving);

  [[nodiscard]] const datanode::Client& client() const { return client_; }
  [[nodiscard]] const std::string& AddressOf(NodeId node) const {
    return nodes_.at(node).tcp_address;
  }

  /// Asks every node for its list of shards. A node that has failed to list them is not asked again
  /// by later calls, so that it costs only one timeout.
  [[nodiscard]] Listings List();

  /// Waits until each existing handoff queue of `shards` has disappeared at least once, which
  /// proves that the writes queued before this call were delivered. It does not wait for a queue
  /// whose target is down, and ignores one whose target `is_removed`, because no node will ever
  /// receive its writes. Before each pause it calls `on_wait`, which may remove shards from the
  /// set.
  [[nodiscard]] QueueDoubts AwaitQueues(std::set<ShardId> shards, Duration patience,
                                        const std::function<bool(NodeId)>& is_removed,
                                        const std::function<void(std::set<ShardId>*)>& on_wait);

  /// Runs `call` with the node's address, unless the node is known to be down. If the call fails
  /// and the node no longer responds, the node is marked as down. It then costs one timeout in
  /// total, instead of one for each of its shards.
  [[nodiscard]] Status Call(NodeId node, const std::function<Status(const std::string&)>& call);

  /// Asks the node to flush the copy's cache, and does not check that the flush happened.
  [[nodiscard]] Status Flush(const std::string& address, ShardId shard);
  /// Opens a stream of the copy's files. The stream can end early without an error, so check it
  /// with Confirm().
  [[nodiscard]] Result<std::unique_ptr<datanode::ShardStream>> Open(
      const std::string& address, const datanode::ShardPath& shard,
      datanode::StreamOptions options);
  /// Reads the node's counters of the copy for Confirm(); call it right after Open(). Returns
  /// nothing for a cold copy, because its listed size is enough to confirm a stream.
  [[nodiscard]] std::optional<datanode::ShardCounters> ReadCounters(const std::string& address,
                                                                    ShardId shard);
  /// Checks that `files` are all the files that the copy had at the last List() or at a later time.
  /// It sends no request if they agree with that listing.
  [[nodiscard]] Result<datanode::StreamConfirmation> Confirm(
      const ShardWork& shard, NodeId node, const datanode::FileTally& files,
      const std::optional<datanode::ShardCounters>& counters = std::nullopt);

 private:
  [[nodiscard]] Listing ListingOf(const std::string& address, Instant since);
  [[nodiscard]] std::map<NodeId, datanode::HandoffQueues> ListQueues(const std::set<NodeId>& asked);
  [[nodiscard]] bool Responds(const std::string& address) const;
  [[nodiscard]] bool AwaitsUpload(const std::string& address) const;
  /// Calls `ask`, which uses the witness, and retries it while an upload delays the node's
  /// listings. A node that still times out at the end is marked as down.
  template <typename Ask>
  [[nodiscard]] auto RetryWhileNodeIsBusy(const std::string& address, const Ask& ask);
  [[nodiscard]] Status EnsureSafeToFlush(const std::string& address, ShardId shard);

  const datanode::Client client_;
  datanode::NetworkNodeCalls calls_;
  datanode::NodeObserver observer_;
  std::map<NodeId, model::Node> nodes_;
  datanode::Witness witness_;
  const IsReceiving is_receiving_;
  Instant listed_since_ = datanode::kNow;  ///< When the last List began.
  Listings failed_;                        ///< Only List and AwaitQueues use it.
  std::mutex mutex_;
  std::map<NodeId, Error> down_;  ///< Guarded by mutex_.
};

}  // namespace almanac::backup
