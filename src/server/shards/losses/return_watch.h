// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Follows the census for data nodes that return without their copies. The leader starts their
// refills, and decides which nodes should get clients. The watch is idle until `auto-refill` is on
// or a client asks for a node's readiness.
//
// Layer: server/shards.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string_view>

#include "base/os/thread.h"
#include "datanode/restart_watch.h"
#include "server/shards/job_store.h"
#include "server/shards/losses/lost_copies.h"
#include "server/shards/losses/readiness.h"

namespace almanac::server {

class Census;

/// The referenced objects must outlive the watch.
struct ReturnWatchEnvironment {
  JobStore& store;
  Census& census;
  datanode::Client client;
};

/// Thread-safe.
class ReturnWatch {
 public:
  ReturnWatch(bool refills, const ReturnWatchEnvironment& environment);
  ~ReturnWatch() { Stop(); }
  ReturnWatch(const ReturnWatch&) = delete;
  ReturnWatch& operator=(const ReturnWatch&) = delete;

  /// Call it a few times a second; it never blocks.
  void Tick();
  /// For the data node with this TCP address, HTTP address or id. kUndecided on a follower. Never
  /// blocks.
  [[nodiscard]] Readiness ReadinessOf(std::string_view name);
  /// Returns when no call is running. Stop the client first.
  void Stop() { pool_.Stop(); }

 private:
  /// The result of one look.
  struct Findings {
    std::shared_ptr<const CensusReport> census;
    std::map<NodeId, std::size_t> lacking{};
    std::set<NodeId> detached{};
  };

  /// These three run on pool_.
  void Look();
  void Refill(const LossFacts& facts);
  /// The nodes that have restarted, and do not have the metadata.
  [[nodiscard]] std::set<NodeId> FindDetached(const LossFacts& facts);
  [[nodiscard]] Instant RestartOf(const DataNodeReport& node);
  [[nodiscard]] bool IsStarting(const DataNodeReport& node);

  const bool refills_;
  const ReturnWatchEnvironment env_;
  datanode::RestartWatch links_;
  std::atomic<bool> is_used_;
  /// Instant::max() while a look is queued or running.
  std::atomic<Instant> next_look_{Instant::min()};

  // Confined to pool_.
  LostCopies lost_;
  Restarts attached_;  ///< The last restart after which each node had the metadata.
  Instant next_job_ = Instant::min();

  std::mutex mutex_;
  std::shared_ptr<const Findings> findings_;  ///< Guarded by mutex_. Null before the first look.
  WorkerPool pool_;
};

}  // namespace almanac::server
