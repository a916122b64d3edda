// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Compares replicas in the background on the leader, records the verdicts, and starts automatic
// repairs (decision 0041).
//
// Layer: server/shards.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "config/config.h"
#include "server/census/handoff_watch.h"
#include "server/placement/layout.h"
#include "server/shards/job_store.h"
#include "server/shards/verify/check_schedule.h"

namespace almanac::server {

/// Borrowed for the verifier's life.
struct VerifierEnvironment {
  JobStore& store;
  copies::ShardCopies& paced;    ///< Within verify-rate.
  copies::ShardCopies& unpaced;  ///< For comparisons that an operator waits for.
  const Clock& clock;
  std::function<std::shared_ptr<const CensusReport>()> report;
  /// Asks for newer listings in a later report.
  std::function<void()> hurry;
};

/// Thread-safe.
class Verifier {
 public:
  Verifier(ShardsConfig config, VerifierEnvironment environment);
  ~Verifier() { Stop(); }
  Verifier(const Verifier&) = delete;
  Verifier& operator=(const Verifier&) = delete;

  /// Never blocks. Call it a few times a second.
  void Tick();
  /// Returns when no call is running.
  void Stop();

  [[nodiscard]] bool is_enabled() const { return config_.verifies(); }
  [[nodiscard]] std::uint64_t bytes_read() const { return progress_.bytes_read; }

  /// The shards for which a running node lists a handoff queue, as of some time after the call
  /// began. Blocks; simultaneous callers share the answer.
  [[nodiscard]] std::set<ShardId> QueuedShards(const CensusReport& report);

  /// As of this leader's last listing of the queues. Never blocks.
  [[nodiscard]] HandoffFaults handoff_faults();

  /// Sets `is_incomplete` and `is_uncompared` for `heal`. First compares the shards without a
  /// current verdict, which blocks for some seconds at most.
  void MarkFlaws(const model::Cluster& cluster, const CensusReport& report,
                 placement::Layout* layout);

 private:
  using Queues = std::set<std::pair<ShardId, NodeId>>;  ///< By the owner that they are for.
  struct Finished {
    ReplicaCheck check;
    std::optional<model::ShardVerdict> verdict;
    Instant began;
    Instant ended;
  };
  /// A thread and its backlog. Suspects have their own, so that they wait for no routine work.
  struct Lane {
    std::deque<ReplicaCheck> backlog;
    bool is_running = false;
  };

  [[nodiscard]] Queues ListQueues(const CensusReport& report);

  void Round(Term term);
  /// These need the turn of Round().
  void Record(const std::vector<Finished>& finished, const Queues& queued);
  void RecordHollow(const std::vector<ReplicaCheck>& due);
  void ForgetVerdicts(const CensusReport& report);
  [[nodiscard]] std::set<ShardId> Contradicted(const model::Cluster& cluster,
                                               const CensusReport& report);
  [[nodiscard]] std::vector<model::ShardTask> DueRepairs(const CensusReport& report) const;
  void Repair(std::vector<model::ShardTask> tasks);
  void Dispatch(std::vector<ReplicaCheck> due);
  bool Commit(const model::Command& command);

  void Work(Lane& lane);
  [[nodiscard]] Finished Compare(ReplicaCheck check, copies::ShardCopies& copies,
                                 const std::stop_token& stop);

  const ShardsConfig config_;
  const VerifierEnvironment env_;
  copies::Progress progress_;
  std::stop_source stop_;

  /// Confined to Round(), of which one runs at a time.
  std::optional<Term> scheduled_term_;
  CheckSchedule schedule_;
  std::map<ShardId, Instant> repaired_at_;
  std::set<model::JobId> examined_;  ///< By Contradicted().
  const Duration tick_;

  WaitableMutex queues_turn_;  ///< Guards the next three.
  Instant queues_asked_at_ = Instant::min();
  Queues queued_;
  HandoffWatch handoff_watch_;

  std::mutex mutex_;  ///< Guards the rest.
  std::optional<Term> term_;
  std::stop_source term_stop_;
  Instant next_round_ = Instant::min();
  bool is_in_round_ = false;
  std::array<Lane, 2> lanes_;
  std::set<ShardId> in_work_;  ///< Being compared, or in `finished_`.
  std::vector<Finished> finished_;
  HandoffFaults handoff_faults_;
  std::stop_source heal_stop_;
  Instant heal_deadline_ = Instant::max();

  WorkerPool pool_;
};

}  // namespace almanac::server
