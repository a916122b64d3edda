// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Compares replicas in the background on the leader, records the verdicts,
// and starts automatic repairs (decision 0041). It knows the data nodes from the census.
//
// Layer: supervisor/verify.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/os/periodic_task.h"
#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "config/config.h"
#include "supervisor/census/census.h"
#include "supervisor/jobs/driver/job_driver.h"
#include "supervisor/jobs/job_store.h"
#include "supervisor/ledger/ledger.h"
#include "supervisor/placement/layout.h"
#include "supervisor/verify/backlog.h"
#include "supervisor/verify/check_schedule.h"
#include "supervisor/verify/delete_watch.h"

namespace almanac::supervisor {

/// Borrowed for the verifier's life.
struct VerifierEnvironment {
  JobStore& store;
  copies::ShardCopies& paced;    ///< Within verify-rate.
  copies::ShardCopies& unpaced;  ///< For comparisons that an operator waits for.
  const Clock& clock;
  Census& census;
  Ledger& ledger;
  /// The replicas of a database with a running delete may differ without a loss, and a merge would
  /// undo the delete. A comparison's flush would also stall a node on which it is deadlocked.
  DeleteWatch& deletes;
  JobDriver& jobs;
};

/// Thread-safe.
class Verifier {
 public:
  Verifier(server::ShardsConfig config, VerifierEnvironment environment);
  ~Verifier() { Stop(); }
  Verifier(const Verifier&) = delete;
  Verifier& operator=(const Verifier&) = delete;

  /// The time between two rounds.
  [[nodiscard]] static Duration TickOf(const server::ShardsConfig& config);

  /// Never blocks. Call it a few times a second.
  void Tick();
  /// Returns when no call is running. End the term first, which interrupts the comparisons.
  void Stop();

  [[nodiscard]] bool is_enabled() const { return config_.verifies(); }
  [[nodiscard]] std::uint64_t bytes_read() const { return bytes_read_; }

  /// As of this leader's last round; nothing before it, and if verification is off. Never blocks.
  [[nodiscard]] std::optional<VerificationBacklog> backlog() const;

  /// Sets `is_incomplete` and `is_uncompared` for `heal`. First compares the shards without a
  /// current verdict, which blocks for some seconds at most.
  void MarkFlaws(const model::Cluster& cluster, const CensusReport& report,
                 placement::Layout* layout);

 private:
  struct Finished {
    ReplicaCheck check;
    std::optional<model::ShardVerdict> verdict;
    Instant began;
    Instant ended;
  };
  /// A thread and its backlog. Suspected shards have their own, so routine work cannot delay them.
  struct Lane {
    std::deque<ReplicaCheck> backlog;
    bool is_running = false;
  };
  /// What the verifier keeps for one term.
  struct TermState : std::enable_shared_from_this<TermState> {
    TermState(const store::LeaderTerm& term, const server::ShardsConfig& config,
              Instant first_round)
        : stop(term.stop()), schedule(config.verify_interval), next_round(first_round) {}

    const std::stop_token stop;

    // Confined to Round(), of which one runs at a time.
    CheckSchedule schedule;
    Instant refreshed_at = Instant::min();
    std::set<model::JobId> examined;  ///< Jobs that ShardsWithUnrecordedFaults() has already read.

    // Guarded by mutex_.
    Instant next_round;
    std::array<Lane, 2> lanes;
    std::set<ShardId> in_work;  ///< Being compared, or in `finished`.
    std::vector<Finished> finished;
    Instant next_periodic = Instant::min();  ///< The earliest start of a periodic comparison.
    std::optional<VerificationBacklog> backlog;
  };

  static constexpr std::size_t kVerdictsPerEntry = 2000;

  void Round(TermState& term);
  /// These run inside Round(), except that MarkFlaws() also calls Commit().
  [[nodiscard]] std::shared_ptr<const CensusReport> RefreshStatistics(TermState& term,
                                                                      Instant not_before,
                                                                      bool is_urgent);
  [[nodiscard]] static Instant StatisticsTime(const TermState& term, const CensusReport& report);
  void Record(TermState& term, const std::vector<Finished>& finished);
  void ForgetVerdicts(TermState& term, const CensusReport& report);
  [[nodiscard]] static std::set<ShardId> ShardsWithUnrecordedFaults(TermState& term,
                                                                    const model::Cluster& cluster,
                                                                    const CensusReport& report);
  [[nodiscard]] std::vector<model::ShardTask> DueRepairs(const CensusReport& report) const;
  void Repair(std::vector<model::ShardTask> tasks, LogIndex disks_as_of);
  void Dispatch(TermState& term, DueChecks due, const CensusReport& report);
  bool Commit(const model::Command& command);

  void Work(TermState& term, Lane& lane);
  /// Needs mutex_. Nothing if no check may begin now.
  [[nodiscard]] std::optional<ReplicaCheck> TakeNext(const TermState& term, Lane& lane) const;
  [[nodiscard]] Finished Compare(ReplicaCheck check, copies::ShardCopies& copies,
                                 const std::stop_token& stop);

  const server::ShardsConfig config_;
  const VerifierEnvironment env_;
  std::atomic<std::uint64_t> bytes_read_{0};
  std::stop_source stop_;
  const Duration tick_;
  /// Confined to Round(). It outlives a term, so that elections cause no additional repairs.
  std::map<ShardId, Instant> repaired_at_;

  mutable std::mutex mutex_;         ///< Guards the next four.
  std::shared_ptr<TermState> term_;  ///< As of the last tick. Null on a follower.
  ComparisonSpeed speed_;  ///< Outlives a term, because it describes the nodes and the network.
  // These two belong to a request, not to a term.
  std::stop_source heal_stop_;
  Instant heal_deadline_ = Instant::max();

  WorkerPool pool_;
  PeriodicTask round_{pool_, env_.clock};
};

}  // namespace almanac::supervisor
