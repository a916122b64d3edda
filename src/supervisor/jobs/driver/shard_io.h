// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Performs the operations of next_action.h on data nodes, and turns responses into observations.
// One object serves one term of one cluster.
//
// Layer: supervisor/jobs/driver. Blocking: for worker threads.
#pragma once

#include <map>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>

#include "config/config.h"
#include "supervisor/jobs/driver/job_verdicts.h"
#include "supervisor/jobs/driver/node_probes.h"

namespace almanac::supervisor {

/// What the operation does, for an operator: "merging a:8088 into b:8088".
[[nodiscard]] std::string DescribeOperation(const model::Cluster& cluster,
                                            const ShardOperation& operation);

/// Thread-safe.
class ShardIo {
 public:
  ShardIo(const JobEnvironment& environment, const server::ShardsConfig& config)
      : env_(environment),
        move_grace_(config.move_grace),
        verifies_(config.verifies()),
        probes_(environment),
        verdicts_(environment) {}

  /// kGrace and kTurn return at once; the caller does the waiting.
  [[nodiscard]] ShardObservation Perform(const TaskInCluster& at, const ShardOperation& operation,
                                         Freshness& freshness, copies::Progress& progress,
                                         const std::stop_token& stop);

  [[nodiscard]] NodeProbes& probes() { return probes_; }
  [[nodiscard]] JobVerdicts& verdicts() { return verdicts_; }

 private:
  /// An operation on the task's shard, with the nodes that it names.
  struct Request {
    const TaskInCluster& at;
    const ShardOperation& operation;
    const model::Node& node;
    const model::Node* target;
    copies::Progress& progress;
    const std::stop_token& stop;
  };

  [[nodiscard]] ShardObservation Window(const Request& request) const;
  [[nodiscard]] ShardObservation Upload(const Request& request);
  [[nodiscard]] ShardObservation Merge(const Request& request, Instant landed_by);
  [[nodiscard]] ShardObservation Probe(const Request& request, Freshness& freshness);
  /// The second half of a probe. It gives kNotYet if the task is interrupted.
  [[nodiscard]] ShardObservation EndProbe(const Request& request, const Freshness& freshness);
  [[nodiscard]] ShardObservation Remove(const Request& request);
  [[nodiscard]] ShardObservation CheckIndex(const Request& request);
  /// Fails only with kFailed or kNodeDown. The reason then ends with what the operator can do.
  [[nodiscard]] ShardObservation RepairIndexes(const Request& request);
  /// The reason if the index may still lack series; otherwise empty.
  [[nodiscard]] std::string RepairIndex(const Request& request, const copies::ShardIdentity& shard);
  /// One of the operations that read or change a copy.
  [[nodiscard]] ShardObservation UseCopies(const Request& request, Freshness& freshness);
  /// Why the request's nodes may not be on the disks that the task has read; empty if they are.
  [[nodiscard]] std::string WhyOtherDisk(const Request& request) const;
  /// Performs kIdentify.
  [[nodiscard]] ShardObservation IdentifyOwners(const Request& request);
  /// Data nodes cannot tell a deposed leader from the current one. This proves through the log that
  /// this server leads, that the task is at its step, and that neither the owners nor their disks
  /// have changed.
  [[nodiscard]] ShardObservation Fence(const TaskInCluster& at);
  /// A failure if either node is down. With `asks`, it probes nodes not yet known to be down.
  [[nodiscard]] std::optional<ShardObservation> DownNode(const Request& request, bool asks);
  /// Commits that the node's disk is full, which stops uploads to it in all jobs and later terms.
  void MarkFull(NodeId node, const std::string& cause);
  /// Converts the outcome of an operation on copies into an observation.
  [[nodiscard]] ShardObservation Judge(const Request& request, copies::Outcome outcome,
                                       const std::string& reason);

  const JobEnvironment env_;
  const Duration move_grace_;
  const bool verifies_;
  NodeProbes probes_;
  JobVerdicts verdicts_;

  std::mutex mutex_;
  /// Uploads in a row that a node did not accept. Guarded by mutex_.
  std::map<std::pair<model::JobId, NodeId>, unsigned> unaccepted_;
};

}  // namespace almanac::supervisor
