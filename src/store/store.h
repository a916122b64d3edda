// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The replicated store: validates and orders commands, applies entries, publishes views, answers
// proposers.
//
// Layer: store. Writing: Execute -> encode entry -> Consensus::Propose -> OnCommitted -> Apply ->
// publish -> answer. Reading: view().
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/random.h"
#include "consensus/consensus.h"
#include "consensus/state_machine.h"
#include "model/commands.h"
#include "model/entry_context.h"
#include "store/measurements.h"
#include "store/pending_outcomes.h"
#include "store/reclaimer.h"
#include "store/view.h"

namespace almanac::store {

/// Hears of what the store learns from the log. Every call comes from the raft loop, in log order.
class StoreObserver {
 public:
  virtual ~StoreObserver() = default;
  /// A newer view is visible to readers already: the metadata's Index moved, or only our own
  /// records did.
  virtual void OnView(const std::shared_ptr<const View>& view) = 0;
  /// The state after each entry, before the view that contains the entry. One view may cover many.
  virtual void OnApplied(const std::shared_ptr<const model::Cluster>&) {}
  virtual void OnLeadership(const consensus::Leadership& leadership) = 0;
  virtual void OnConfiguration(const consensus::Configuration& configuration) = 0;
  /// This node is out of its group for good, and its state is the empty one again. From the thread
  /// that called LeaveGroup().
  virtual void OnLeftGroup() {}
};

/// What every proposer carries into its entries (contracts 6).
struct ProposerSettings {
  bool retention_autocreate = true;
  /// Data nodes that this server has not heard from for long: where others are enough, they get
  /// no new shards. Called on any thread. Optional.
  std::function<std::vector<NodeId>(const model::Cluster&)> silent_data_nodes = nullptr;
  /// Names the members that keep the feature level from rising; empty if none is known. Called on
  /// any thread. Optional.
  std::function<std::string()> upgrade_blockers = nullptr;
};

/// Thread-safe, except for the StateMachine half, which is confined to the raft loop.
///
/// Lives as long as the process; the consensus under it comes and goes as the node joins and leaves
/// (Attach, Detach).
class Store final : public consensus::StateMachine {
 public:
  /// `workers` free large old versions of the state, and outlive the store. Optional.
  Store(ProposerSettings settings, const Clock& clock, Random& random,
        WorkerPool* workers = nullptr);

  /// Before the first Attach. Observers outlive the store.
  void AddObserver(StoreObserver* observer);

  /// The consensus that proposals go to from now on.
  void Attach(std::shared_ptr<consensus::Consensus> consensus);
  /// No consensus: Execute answers kUnavailable. Returns the one that was there.
  std::shared_ptr<consensus::Consensus> Detach();
  /// Back to the empty state of a node without a group; only while detached and its consensus
  /// stopped.
  void Clear();
  /// The same, for good: observers hear of it.
  void LeaveGroup();
  /// The state that a bootstrap starts from; only while detached.
  [[nodiscard]] std::unique_ptr<consensus::StateCapture> Capture(
      std::shared_ptr<const model::Cluster> cluster) const;

  /// Orders a command as it came from a client. kInvalid where it must not reach the log (contracts
  /// 25); kNotLeader, kUnavailable, kExhausted: did not happen; kUnknownOutcome after 10 s or lost
  /// leadership (contracts 30). A rejection by the state machine is a result, not an error. A
  /// command with an id is executed at most once, whoever orders it how often (contracts 10).
  /// `done` runs once, on any thread.
  void Execute(std::string_view command, const model::Origin& origin, ExecuteDone done);
  void Execute(std::string_view command, ExecuteDone done) {
    Execute(command, model::Origin(), std::move(done));
  }
  /// Orders a command of ours. Fails as CheckFeature() does if the command needs a higher level.
  /// The command's events name `origin`.
  void ExecuteOwn(const model::Command& command, const model::Origin& origin, ExecuteDone done);
  /// For what the server does by itself; a route passes the origin of its request instead.
  void ExecuteOwn(const model::Command& command, ExecuteDone done) {
    ExecuteOwn(command, model::Origin(), std::move(done));
  }
  /// Succeeds if the cluster has reached `level`. Otherwise the leader returns kPrecondition with
  /// the servers to upgrade; other servers, whose state may be stale, return kNotLeader.
  [[nodiscard]] Status CheckFeature(model::FeatureLevel level) const;
  /// The data nodes that a new shard group would avoid now.
  [[nodiscard]] std::vector<NodeId> SilentDataNodes() const;
  /// Whether this server is in a cluster that has not reached model::kFloorLevel.
  [[nodiscard]] bool is_below_floor() const;
  /// Fails as CheckFeature() does while that is so.
  [[nodiscard]] Status CheckFloor() const {
    return is_below_floor() ? CheckFeature(model::kFloorLevel) : Status();
  }

  /// `done` runs with a view that contains everything committed before the call. On the leader
  /// only.
  void ReadBarrier(consensus::StatusDone done);

  /// Gives up on proposals that have waited too long; called a few times a second.
  void ExpireProposals() { pending_.Expire(clock_.Now()); }

  [[nodiscard]] std::shared_ptr<const View> view() const { return view_.Load(); }
  /// On the leader: cluster time as its next entry would carry it, nanoseconds (contracts 6). On
  /// others the time of the last entry.
  [[nodiscard]] std::int64_t ClusterTimeNow() const;
  [[nodiscard]] const Measurements& measurements() const { return measurements_; }
  /// Null while the node belongs to no group.
  [[nodiscard]] std::shared_ptr<consensus::Consensus> consensus() const;

  // consensus::StateMachine, on the raft loop.
  void OnCommitted(std::span<const consensus::CommittedEntry> batch) override;
  [[nodiscard]] std::unique_ptr<consensus::StateCapture> TakeSnapshot() override;
  [[nodiscard]] Status RestoreSnapshot(LogIndex index, Term term,
                                       const consensus::ByteSource& source) override;
  [[nodiscard]] std::optional<consensus::DeferredChange> DeferBatch(
      std::span<const consensus::CommittedEntry> batch) override;
  [[nodiscard]] std::optional<consensus::DeferredChange> DeferRestore(
      LogIndex index, Term term, const consensus::ByteSource& source) override;
  void OnLeadership(const consensus::Leadership& leadership) override;
  void OnConfiguration(const consensus::Configuration& configuration, LogIndex index) override;

 private:
  /// What the entry of `command` carries of `origin`.
  [[nodiscard]] std::optional<model::Origin> CarriedOrigin(const model::Command& command,
                                                           const model::Origin& origin) const;
  /// Fills in what every proposer carries, and orders the command.
  void Propose(std::string_view command, model::EntryContext context, ExecuteDone done);
  /// `done`, and what came out is counted.
  [[nodiscard]] ExecuteDone Measured(ExecuteDone done);
  /// Raft addresses of the voters.
  [[nodiscard]] std::vector<std::string> Voters() const;
  struct AppliedBatch;
  /// Applies `batch` to `base`, on any thread.
  [[nodiscard]] AppliedBatch Compute(const std::shared_ptr<const model::Cluster>& base,
                                     std::span<const consensus::CommittedEntry> batch) const;
  void Commit(AppliedBatch applied, std::span<const consensus::CommittedEntry> batch);
  void CommitRestored(std::shared_ptr<const model::Cluster> cluster, LogIndex index, Term term);
  void PublishView(std::shared_ptr<const View> view);

  const ProposerSettings settings_;
  const Clock& clock_;
  Random& random_;
  std::vector<StoreObserver*> observers_;
  PendingOutcomes pending_;
  Measurements measurements_;
  Reclaimer reclaimer_;

  mutable std::mutex mutex_;  ///< Guards the fields of this block; leaf lock.
  std::shared_ptr<consensus::Consensus> consensus_;
  std::int64_t leader_time_base_ = 0;    ///< Cluster time when this node began to serve as leader.
  std::optional<Instant> leader_since_;  ///< None while it doesn't.

  ViewCell view_;

  // Confined to the raft loop.
  std::shared_ptr<const model::Cluster> applied_cluster_;
  LogIndex batch_first_;  ///< Index of the first entry of the batch applied last.
  std::vector<Executed>
      batch_outcomes_;  ///< Its outcomes, for the proposers that consensus completes next.
};

}  // namespace almanac::store
