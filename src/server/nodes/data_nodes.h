// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Data nodes come, go and move: the metadata's part and the data node's own, in order.
//
// Layer: server/nodes. Blocking: for worker threads.
#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/thread.h"
#include "datanode/data_node_rpc.h"
#include "datanode/data_node_status.h"
#include "model/node.h"
#include "server/membership/member.h"
#include "store/store.h"
#include "supervisor/orders/shard_moves.h"

namespace almanac::server {

/// Everything around it, borrowed for its life.
struct DataNodesEnvironment {
  store::Store& store;
  Member& member;
  datanode::DataNodeRpc& rpc;
  datanode::DataNodeProbe& probe;
  supervisor::ShardMoves& shards;
  WorkerPool& pool;  ///< For calls whose outcome nobody waits for.
  const Clock& clock;
};

struct AddedDataNode {
  wire::data_node::NodeInfo node;
  std::string warning;  ///< Empty: it was told, and has answered.
};

/// Thread-safe. Errors of a data node are kRejected with its text.
class DataNodes {
 public:
  explicit DataNodes(const DataNodesEnvironment& environment) : env_(environment) {}

  /// Tells the node at this TCP address to join; one that is registered already, and may have lost
  /// what it knew, is attached again under its old id, and is a data node even if it does not
  /// answer. kInvalid where no leader is known; kUnavailable where it believes to be one, and the
  /// metadata don't list it. On any server.
  [[nodiscard]] Result<AddedDataNode> Add(const std::string& address);

  /// Merges the node's copies into the other owners, takes it out of the metadata and tells it to
  /// leave, which wipes it. A node whose disk may hold points that exist nowhere else is not told,
  /// and the warning says so. With force, only the metadata changes and the queues for the node are
  /// dropped. kNotFound; kPrecondition if points would be lost (decision 0020). On the leader.
  [[nodiscard]] Result<supervisor::Completion> Remove(const std::string& address,
                                                      supervisor::Force force,
                                                      const model::Origin& origin = {});

  /// Whether Update() would be refused; changes nothing, on any server.
  [[nodiscard]] Result<datanode::DataNodeStatus> CheckUpdate(const std::string& old_address,
                                                             const std::string& new_address);
  /// The node at `old_address` is at `new_address` from now on, and keeps its id. One after the
  /// other: a second one finds that the first has joined from there. On the leader.
  [[nodiscard]] Result<model::Node> Update(const std::string& old_address,
                                           const std::string& new_address,
                                           const model::Origin& origin = {});

  /// The registered data node with that TCP address, as far as this server knows.
  [[nodiscard]] std::optional<model::Node> FindByTcpAddress(std::string_view address) const;

 private:
  /// HTTP addresses of the meta nodes. Data nodes ask the first one only: the leader, or this
  /// server where none is known.
  [[nodiscard]] std::vector<std::string> MetaServers() const;
  /// Waits until the metadata lists a meta node. A data node replaces its servers with that list,
  /// and panics if it is empty, as it is during a bootstrap.
  [[nodiscard]] Status AwaitMetaNode() const;
  void PurgeHandoffTo(NodeId gone);
  void AttachIfAddedMeanwhile(const std::string& address);
  [[nodiscard]] Status Unregister(const model::Node& node, const model::Origin& origin);
  /// Whether the metadata here come to list the node, or not to, in that time.
  [[nodiscard]] bool AwaitListed(NodeId id, bool is_listed, Duration patience) const;

  const DataNodesEnvironment env_;
  std::mutex updates_;  ///< Held by the update under way.
};

}  // namespace almanac::server
