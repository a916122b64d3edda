// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/shard_io.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "model/barrier_database.h"
#include "model/lookups.h"

namespace almanac::server {
namespace {

using OperationKind = ShardOperation::Kind;
using OperationVerdict = ShardObservation::Verdict;

/// A pass holds up to 48 MB.
constexpr unsigned kConcurrentMergesMax = 4;
constexpr std::chrono::seconds kBarrierPatience{3};
constexpr std::chrono::milliseconds kBarrierPollInterval{10};
/// A data node walks its queues without a lock, so a queue that exists is not checked more often.
constexpr std::chrono::seconds kQueuesPollInterval{1};
constexpr const char* kDownNodeAdvice =
    "; start that node, or if it is lost, run `heal` and then `remove-data -force`";

ShardObservation Observed(OperationVerdict verdict, std::string reason) {
  return {.verdict = verdict, .reason = std::move(reason)};
}

ShardObservation ObservedStatus(const Status& status, const std::string& subject) {
  if (status) return {};
  const bool is_rejected = status.error().code == ErrorCode::kRejected;
  return Observed(is_rejected ? OperationVerdict::kRejected : OperationVerdict::kUnreachable,
                  subject + ": " + status.error().message);
}

bool IsAmong(const std::vector<NodeId>& nodes, NodeId node) {
  return std::ranges::find(nodes, node) != nodes.end();
}

}  // namespace

std::string DescribeOperation(const model::Cluster& cluster, const ShardOperation& operation) {
  const auto address = [&](NodeId id) {
    const model::Node* node = DataNodeWithId(cluster, id);
    return node != nullptr ? node->tcp_address : std::string();
  };
  const std::string node = address(operation.node);
  switch (operation.kind) {
    case OperationKind::kBarrier:
      return "waiting for the data nodes to install the metadata";
    case OperationKind::kGrace:
      return "waiting for earlier writes to land (move-grace)";
    case OperationKind::kDrain:
      return "checking the handoff queues for " + node;
    case OperationKind::kList:
      return "listing the shards of " + node;
    case OperationKind::kFence:
      return "confirming leadership";
    case OperationKind::kCopy:
      return "copying files from " + node + " to " + address(operation.target);
    case OperationKind::kMerge:
      return operation.mode == MergeMode::kCompareOnly
                 ? "comparing " + node + " with " + address(operation.target)
                 : "merging " + node + " into " + address(operation.target);
    case OperationKind::kRemove:
      return "deleting the files on " + node;
  }
  return "";
}

ShardObservation ShardIo::Perform(const TaskInCluster& at, const ShardOperation& operation,
                                  const std::stop_token& stop) {
  ShardObservation observation = Observe(at, operation, stop);
  observation.operation = operation;
  return observation;
}

// NextAction names only nodes of `at.cluster`, and copies and merges only live shards.
ShardObservation ShardIo::Observe(const TaskInCluster& at, const ShardOperation& operation,
                                  const std::stop_token& stop) {
  const model::ShardTask& task = at.task();
  const model::Node* node = DataNodeWithId(at.cluster, operation.node);
  const model::Node* target = DataNodeWithId(at.cluster, operation.target);
  const model::ShardView shard = model::FindShard(at.cluster, task.shard);
  const OperationKind kind = operation.kind;
  if (kind == OperationKind::kGrace) return {};
  if (kind == OperationKind::kDrain) return Drain(at, operation, stop);
  if (kind == OperationKind::kBarrier) {
    return ObservedStatus(Barrier(operation.dispensable, stop), "waiting for every data node");
  }
  if (kind == OperationKind::kFence) {
    // A write, not a read barrier: it is also ordered after a step whose outcome is unknown.
    const auto fenced = env_.store.Execute(
        model::AdvanceTask{at.job.id, at.position, task.step, task.step, task.result});
    if (fenced) return {};
    return Observed(OperationVerdict::kUnreachable, fenced.error().message);
  }
  CHECK(node != nullptr);
  if (kind == OperationKind::kList) return List(*node, task.shard);
  if (kind == OperationKind::kRemove) {
    const Status removed = env_.rpc.RemoveShard(node->tcp_address, task.shard);
    if (removed) return {};
    // A node responds to a shard that it does not have with an error.
    if (List(*node, task.shard).verdict == OperationVerdict::kUnlisted &&
        removed.error().code == ErrorCode::kRejected) {
      return {};
    }
    return ObservedStatus(removed, "cannot delete the files on " + node->tcp_address);
  }
  CHECK(target != nullptr && shard);
  const CopyPair copies{task.shard, shard.database->name, shard.policy->name, node->tcp_address,
                        target->tcp_address};
  if (kind == OperationKind::kMerge) return Merge(copies, operation.mode, stop);
  return ObservedStatus(env_.rpc.CopyShard(copies.destination, {copies.source, copies.database,
                                                                copies.policy, copies.shard, 0}),
                        "cannot copy the files to " + copies.destination);
}

Status ShardIo::Barrier(const std::vector<NodeId>& dispensable, const std::stop_token& stop) {
  const auto cluster = env_.store.cluster();
  const std::lock_guard turn(barrier_turn_);
  std::vector<model::Node> behind;
  for (const model::Node& node : cluster->public_state().data_nodes->nodes) {
    if (installed_[node.id] >= cluster->index()) continue;
    // Asked first, so that a node that is down does not cause commits on every retry.
    const auto answered = env_.data_path.KnowsDatabase(node.tcp_address, "_internal", stop);
    if (answered) {
      behind.push_back(node);
    } else if (!IsAmong(dispensable, node.id)) {
      return Fail(ErrorCode::kUnavailable,
                  node.tcp_address + ": " + answered.error().message + kDownNodeAdvice);
    }
  }
  if (behind.empty()) return {};
  if (Status ran = RunBarrierRound(behind, stop); !ran) return ran;
  for (const model::Node& node : behind) {
    if (installed_[node.id] >= cluster->index() || IsAmong(dispensable, node.id)) continue;
    return Fail(ErrorCode::kUnavailable, node.tcp_address + " has not installed the metadata");
  }
  return {};
}

Status ShardIo::RunBarrierRound(std::vector<model::Node> nodes, const std::stop_token& stop) {
  const std::uint64_t token = env_.random.Next() | 1U;
  const auto created = env_.store.Execute(model::SetBarrier{token});
  if (!created) return Fail(ErrorCode::kUnavailable, created.error().message);
  const std::string name = model::BarrierDatabaseName(token);
  const Deadline deadline = env_.clock.Now() + kBarrierPatience;
  while (true) {
    std::erase_if(nodes, [&](const model::Node& node) {
      const auto knows = env_.data_path.KnowsDatabase(node.tcp_address, name, stop);
      if (knows && *knows) installed_[node.id] = created->index;
      return !knows || *knows;
    });
    if (nodes.empty() || stop.stop_requested() || env_.clock.Now() >= deadline) break;
    SleepFor(env_.clock, kBarrierPollInterval);
  }
  // If this fails, the next barrier, sweep or leader drops it.
  static_cast<void>(env_.store.Execute(model::SetBarrier{}));
  return {};
}

Status ShardIo::DropLeftoverBarriers() {
  const std::lock_guard turn(barrier_turn_);
  const auto dropped = env_.store.Execute(model::SetBarrier{});
  return dropped ? Status() : tl::unexpected(dropped.error());
}

ShardObservation ShardIo::Drain(const TaskInCluster& at, const ShardOperation& operation,
                                const std::stop_token& stop) {
  const Instant began = env_.clock.Now();
  const std::lock_guard turn(queues_turn_);
  ShardObservation result;
  for (const model::Node& node : at.cluster.public_state().data_nodes->nodes) {
    TimedQueues& known = queues_[node.id];
    const auto has_queue = [&] {
      return known.queues.IsDrained(operation.node, at.task().shard) == Certainty::kNo;
    };
    // Only a list that was requested after this call began proves that a queue is gone.
    if (known.asked_at <= began && !(has_queue() && began - known.asked_at < kQueuesPollInterval)) {
      known.asked_at = env_.clock.Now();
      known.queues = env_.data_path.ListQueues(node.http_address, stop);
    }
    if (has_queue()) {
      return Observed(OperationVerdict::kPending,
                      node.tcp_address + " has a handoff queue for this shard on node " +
                          std::to_string(operation.node.value()));
    }
    if (known.queues.state == HandoffQueues::State::kListed) continue;
    const std::string reason =
        "cannot list the handoff queues of " + node.tcp_address + ": " + known.queues.reason;
    if (known.queues.state == HandoffQueues::State::kHidden) {
      result = Observed(OperationVerdict::kHidden, reason);
    } else if (!IsAmong(operation.dispensable, node.id)) {
      return Observed(OperationVerdict::kUnreachable, reason + kDownNodeAdvice);
    }
  }
  return result;
}

ShardObservation ShardIo::List(const model::Node& node, ShardId shard) {
  const auto listed = env_.rpc.ListShards(node.tcp_address);
  if (!listed && listed.error().code == ErrorCode::kTimeout) {
    return Observed(OperationVerdict::kPending,
                    node.tcp_address + " is busy, probably with receiving a copy");
  }
  const std::string subject = "cannot list the shard on " + node.tcp_address + ": ";
  if (!listed) return Observed(OperationVerdict::kUnreachable, subject + listed.error().message);
  const auto held = listed->find(shard);
  if (held == listed->end()) return Observed(OperationVerdict::kUnlisted, "");
  const datanode::HeldShard& copy = held->second;
  if (!copy.error.empty()) return Observed(OperationVerdict::kUnreachable, subject + copy.error);
  // Two addresses of one process would make a copy look like its own replica.
  if (copy.node != node.id) {
    return Observed(OperationVerdict::kUnreachable,
                    subject + "that address belongs to node " + std::to_string(copy.node.value()));
  }
  return {.version = std::to_string(copy.size_bytes) + " " + copy.last_modified};
}

ShardObservation ShardIo::Merge(const CopyPair& copies, MergeMode mode,
                                const std::stop_token& stop) {
  if (PLANTED(MoveWithoutMerge)) return {.merge = {MergeOutcome::kDone, ""}};
  std::unique_lock lock(mutex_);
  merge_ended_.Wait(lock, [&] { return merges_ < kConcurrentMergesMax; });
  ++merges_;
  lock.unlock();
  ShardObservation observation{.merge = env_.data_path.Merge(copies, mode, nullptr, stop)};
  lock.lock();
  --merges_;
  merge_ended_.NotifyOne();
  const MergeOutcome outcome = observation.merge.outcome;
  if (outcome == MergeOutcome::kDone) return observation;
  observation.reason = "cannot merge " + copies.source + " into " + copies.destination + ": " +
                       observation.merge.reason;
  observation.verdict = OperationVerdict::kUnreachable;
  if (outcome == MergeOutcome::kSourceUnlisted) observation.verdict = OperationVerdict::kUnlisted;
  if (outcome == MergeOutcome::kRefused) observation.verdict = OperationVerdict::kRefused;
  return observation;
}

}  // namespace almanac::server
