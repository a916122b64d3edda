// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Performs the operations of next_action.h on data nodes, and turns responses into observations.
//
// Layer: server/shards. Blocking: for worker threads.
#pragma once

#include <cstddef>
#include <map>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/os/waiting.h"
#include "base/random.h"
#include "datanode/data_node_rpc.h"
#include "server/merge/data_path.h"
#include "server/shards/job_store.h"
#include "server/shards/next_action.h"

namespace almanac::server {

/// Borrowed for the life of its user.
struct JobEnvironment {
  JobStore& store;
  datanode::DataNodeRpc& rpc;
  DataPath& data_path;
  const Clock& clock;
  Random& random;
};

/// A task, with the version of the metadata from which its action was decided.
struct TaskInCluster {
  const model::Cluster& cluster;
  const model::ShardJob& job;
  std::size_t position;

  [[nodiscard]] const model::ShardTask& task() const { return *job.tasks.at(position); }
};

/// What the operation does, for an operator: "merging a:8088 into b:8088".
[[nodiscard]] std::string DescribeOperation(const model::Cluster& cluster,
                                            const ShardOperation& operation);

/// Thread-safe.
class ShardIo {
 public:
  explicit ShardIo(const JobEnvironment& environment) : env_(environment) {}

  /// kGrace returns at once; the caller does the waiting. `stop` ends barriers and merges early.
  [[nodiscard]] ShardObservation Perform(const TaskInCluster& at, const ShardOperation& operation,
                                         const std::stop_token& stop);

  /// Drops barrier databases that an earlier leader, or a restored backup, left behind.
  [[nodiscard]] Status DropLeftoverBarriers();

 private:
  struct TimedQueues {
    Instant asked_at;
    HandoffQueues queues;
  };

  [[nodiscard]] ShardObservation Observe(const TaskInCluster& at, const ShardOperation& operation,
                                         const std::stop_token& stop);
  [[nodiscard]] Status Barrier(const std::vector<NodeId>& dispensable, const std::stop_token& stop);
  /// Fails if the barrier cannot be committed. Nodes that pass it enter `installed_`.
  [[nodiscard]] Status RunBarrierRound(std::vector<model::Node> nodes, const std::stop_token& stop);
  [[nodiscard]] ShardObservation Drain(const TaskInCluster& at, const ShardOperation& operation,
                                       const std::stop_token& stop);
  [[nodiscard]] ShardObservation List(const model::Node& node, ShardId shard);
  [[nodiscard]] ShardObservation Merge(const CopyPair& copies, MergeMode mode,
                                       const std::stop_token& stop);

  const JobEnvironment env_;

  /// One barrier exists at a time, and serves every task that waited for its turn.
  WaitableMutex barrier_turn_;
  std::map<NodeId, MetaIndex> installed_;  ///< Guarded by barrier_turn_.

  WaitableMutex queues_turn_;
  std::map<NodeId, TimedQueues> queues_;  ///< Guarded by queues_turn_.

  std::mutex mutex_;
  Condition merge_ended_;
  unsigned merges_ = 0;  ///< Guarded by mutex_.
};

}  // namespace almanac::server
