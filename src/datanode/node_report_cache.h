// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Caches each data node's two reports, its list of shards and its statistics, for all readers of
// its shards. Both grow with the number of shards, so requesting them for every stream would take
// quadratic time.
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
class NodeReportCache {
 public:
  using Listing = std::map<ShardId, HeldShard>;
  /// A lease ends when it is destroyed. It must not outlive the cache.
  using Lease = std::shared_ptr<void>;

  /// A value for `since` that forces a new request.
  static constexpr Instant kNow = Instant::max();

  /// `probe` must outlive this object.
  NodeReportCache(const HandoffProbe& probe, NodeDirectory directory)
      : probe_(probe), directory_(std::move(directory)) {}

  /// Returns the node's list of shards, from the cache if that list was requested after `since`.
  /// Errors are those of Client::ListShards().
  [[nodiscard]] Result<std::shared_ptr<const Listing>> List(const Client& client,
                                                            const std::string& address,
                                                            Instant since);
  /// Returns the node's statistics, from the cache if they were requested after `since`. The
  /// result's `handoff.state` says whether the node sent them. The only error is kClosed.
  [[nodiscard]] Result<std::shared_ptr<const NodeStatistics>> Read(const Client& client,
                                                                   const std::string& address,
                                                                   Instant since);
  /// Returns a time so recent that the node cannot have completed a restart since then. As `since`,
  /// it therefore selects only reports from the node's current process.
  [[nodiscard]] Instant NoRestartSince(const Clock& clock, const std::string& address);

  /// A node sends neither report while it receives an upload, so this process alternates between
  /// uploads and requests. BlockUploads() waits for the running uploads to end, and keeps new ones
  /// from starting while its lease lasts, including during that wait. BeginUpload() waits until no
  /// such lease is left. The only error is kClosed.
  [[nodiscard]] Result<Lease> BlockUploads(const Client& client, const std::string& address);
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

  /// Returns the cached response if it was requested after `since`. Otherwise calls `ask`, and
  /// caches its result.
  template <typename T, typename Ask>
  [[nodiscard]] Result<std::shared_ptr<const T>> Get(const Client& client,
                                                     const std::string& address,
                                                     Response<T> Node::* kept, Instant since,
                                                     const Ask& ask);
  /// Polls until `is_ready` returns true. It calls `is_ready` with mutex_ held.
  [[nodiscard]] Status Await(const Client& client, const std::function<bool()>& is_ready);
  /// Returns a lease that decrements the node's `counter` when it ends.
  [[nodiscard]] Lease LeaseOn(const std::string& address, unsigned Node::* counter);

  const HandoffProbe& probe_;
  const NodeDirectory directory_;
  std::mutex mutex_;
  std::map<std::string, Node> nodes_;  ///< Guarded by mutex_.
};

}  // namespace almanac::datanode
