// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Requests to data nodes whose responses all tasks share: barriers, handoff queues, listings, and
// liveness probes. The driver creates a new object for each term in which it leads.
//
// Layer: supervisor/jobs/driver. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "base/clock.h"
#include "base/os/waiting.h"
#include "base/random.h"
#include "datanode/node_observer.h"
#include "supervisor/census/census.h"
#include "supervisor/copies/shard_copies.h"
#include "supervisor/jobs/job_store.h"
#include "supervisor/jobs/steps/next_action.h"

namespace almanac::supervisor {

struct CensusReport;

/// The referenced objects must outlive whatever receives this.
struct JobEnvironment {
  JobStore& store;
  copies::ShardCopies& copies;
  datanode::NodeObserver& nodes;
  const Clock& clock;
  Random& random;
  const Census& census;

  /// Why the node's files must not be used now: it has restarted, and its disk is not identified
  /// yet. Empty if they may. Never blocks.
  [[nodiscard]] std::string WhyUnconfirmed(NodeId id) const;
};

/// How recent a shared answer must be for a task. The probes advance it.
struct Freshness {
  Instant since;    ///< A listing or a look at the queues must have begun after this.
  MetaIndex index;  ///< A barrier must cover this.
  /// The writes that the step has to find had reached the nodes by then.
  Instant landed_by{};
  /// The tasks ask a node for its queues at most this often, so that they share the response.
  Duration queues_spacing{};
  /// Between the two halves of a probe: the process that has created the copy, before `since`.
  std::optional<datanode::Incarnation> probed_process{};
};

/// Thread-safe. Once a node has failed to respond, every call that needs it fails at once, until
/// Recheck() reaches it again. Workers therefore do not each wait for the same timeout.
class NodeProbes {
 public:
  explicit NodeProbes(const JobEnvironment& environment) : env_(environment) {}

  [[nodiscard]] ShardObservation Barrier(const TaskInCluster& at, ShardOperation::Reach reach,
                                         MetaIndex index, const std::stop_token& stop);
  [[nodiscard]] ShardObservation Handoff(const TaskInCluster& at, const ShardOperation& operation,
                                         Freshness& freshness, const std::stop_token& stop);
  [[nodiscard]] ShardObservation List(const model::Node& node, ShardId shard, Instant since,
                                      const std::stop_token& stop);
  /// Counts a probe that has created its copy, and now waits for a listing.
  void CountWaitingProbe(NodeId node);
  /// Returns how long such a probe must wait for a listing that is newer than `since`. Zero means
  /// that it may ask now, because enough probes wait, or no more are coming.
  [[nodiscard]] Duration PauseBeforeProbeListing(const model::Node& node, Instant since);
  /// A node shows no statistics during an upload, so a Handoff() that needs them waits for its end.
  /// EndUpload() then reads them, before the next upload to the node can begin.
  void BeginUpload(NodeId node);
  void EndUpload(const model::Node& node, const std::stop_token& stop);
  /// Adds uploaded bytes to the node's total size, until its next listing includes them.
  void CountUpload(NodeId node, std::uint64_t bytes);

  /// A failed observation if the node is known to be down; otherwise nothing.
  [[nodiscard]] std::optional<ShardObservation> KnownDown(NodeId node) const;
  /// As KnownDown(), but probes a node that is not known to be down.
  [[nodiscard]] std::optional<ShardObservation> FindDown(const model::Node& node,
                                                         const std::stop_token& stop);
  [[nodiscard]] bool HasDownNodes() const;
  /// Asks each node that is down whether it is back.
  void Recheck(const model::Cluster& cluster, const std::stop_token& stop);

  /// Drops barrier databases that an earlier leader, or a restored backup, left behind.
  [[nodiscard]] Status DropLeftoverBarriers();

 private:
  struct Outage {
    Instant since;
    std::string reason;
  };
  /// What the tasks have noted about one node.
  struct NodeNotes {
    Instant queues_asked_at = Instant::min();
    std::set<Instant> idle_at;           ///< For IdleFrom().
    Instant listed_at = Instant::min();  ///< Of the listing that `bytes` starts from.
    std::uint64_t bytes = 0;             ///< With the uploads since.
    unsigned waiting_probes = 0;
    Instant last_probe_at{};
    bool is_receiving = false;
    bool is_upload_awaited = false;
  };

  /// kNotYet if the task must wait for a new report, and a failure if the node is down.
  [[nodiscard]] std::optional<ShardObservation> WhyNotAsk(datanode::NodeObserver::Report report,
                                                          const model::Node& node, Instant since,
                                                          Duration spacing,
                                                          const std::stop_token& stop);
  /// Whether the node's statistics are blocked by an upload. `has_failed`: a read has just failed.
  [[nodiscard]] bool AwaitsUpload(NodeId node, bool has_failed);
  /// Notes a response about the node's queues. Returns the earliest time after `since` from which
  /// all such responses have shown no queue; `asked_at` if this one shows any.
  [[nodiscard]] Instant IdleFrom(NodeId node, const datanode::HandoffQueues& found,
                                 Instant asked_at, Instant since);
  [[nodiscard]] std::optional<ShardObservation> Probe(const model::Node& node,
                                                      const std::stop_token& stop);
  /// Fails if the barrier cannot be committed. Nodes that pass it enter `installed_`.
  [[nodiscard]] Status RunBarrierRound(std::vector<model::Node> nodes, const std::stop_token& stop);

  const JobEnvironment env_;

  /// Serializes barrier rounds. One round also satisfies the tasks that were waiting for the lock.
  WaitableMutex barrier_turn_;
  std::map<NodeId, MetaIndex> installed_;  ///< Guarded by barrier_turn_.

  mutable std::mutex mutex_;  ///< Guards the fields below.
  std::map<NodeId, Outage> outages_;
  std::map<NodeId, NodeNotes> notes_;
};

}  // namespace almanac::supervisor
