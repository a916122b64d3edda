// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The listings and statistics of data nodes, shared among the readers of their shards. The cost of
// either response grows with the node's shards, so one request for each stream would be quadratic.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "datanode/client.h"
#include "datanode/handoff.h"

namespace almanac::datanode {

struct NodeAddresses {
  std::string tcp;
  std::string http;
};
/// Returns the cluster's present data nodes. Thread-safe.
using NodeDirectory = std::function<std::vector<NodeAddresses>()>;

/// Nodes are named by their TCP addresses. Thread-safe.
class NodeFigures {
 public:
  using Listing = std::map<ShardId, HeldShard>;
  /// Ends when it is destroyed, which must happen before the NodeFigures is.
  using Lease = std::shared_ptr<void>;

  /// As `since`, it forces a new request.
  static constexpr Instant kNow = Instant::max();

  /// `probe` outlives it.
  NodeFigures(const HandoffProbe& probe, NodeDirectory directory)
      : probe_(probe), directory_(std::move(directory)) {}

  /// A listing that was requested after `since`. Errors are those of Client::ListShards().
  [[nodiscard]] Result<std::shared_ptr<const Listing>> List(const Client& client,
                                                            const std::string& address,
                                                            Instant since);
  /// Statistics that were requested after `since`. `handoff.state` says whether the node has sent
  /// them. The only error is kClosed.
  [[nodiscard]] Result<std::shared_ptr<const NodeStatistics>> Read(const Client& client,
                                                                   const std::string& address,
                                                                   Instant since);
  /// A time so recent that the node cannot have restarted since. A response to a later request
  /// therefore describes the process that runs now.
  [[nodiscard]] Instant SameProcessSince(const Clock& clock, const std::string& address);

  /// A node responds to neither request while it receives an upload, so the uploads of this process
  /// and its requests take turns. Each of these two waits until the other kind of lease has ended.
  /// A waiting hold comes before the next upload. The only error is kClosed.
  [[nodiscard]] Result<Lease> HoldUploads(const Client& client, const std::string& address);
  [[nodiscard]] Result<Lease> BeginUpload(const Client& client, const std::string& address);

  [[nodiscard]] std::vector<NodeAddresses> nodes() const { return directory_(); }

 private:
  template <typename T>
  struct Response {
    std::shared_ptr<const T> value{};
    Instant asked_at = Instant::min();
  };
  struct Node {
    Response<Listing> listing{};
    Response<NodeStatistics> statistics{};
    unsigned holds = 0;
    unsigned uploads = 0;
    Instant upload_began{};
  };

  /// The kept response if it is new enough; otherwise that of `ask`.
  template <typename T, typename Ask>
  [[nodiscard]] Result<std::shared_ptr<const T>> Get(const Client& client,
                                                     const std::string& address,
                                                     Response<T> Node::* kept, Instant since,
                                                     const Ask& ask);
  /// Polls until `is_ready`, which runs with mutex_ held.
  [[nodiscard]] Status Await(const Client& client, const std::function<bool()>& is_ready);
  /// A lease whose end lowers that counter.
  [[nodiscard]] Lease LeaseOn(const std::string& address, unsigned Node::* counter);

  const HandoffProbe& probe_;
  const NodeDirectory directory_;
  std::mutex mutex_;
  std::map<std::string, Node> nodes_;  ///< Guarded by mutex_.
};

}  // namespace almanac::datanode
