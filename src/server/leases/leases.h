// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Leases as the leader gives them: by entries where something changes, from memory where nothing
// does.
//
// Layer: server/leases. A refusal costs no log entry (contracts 27), nor does a renewal in the
// first half of the lease for continuous queries. That lease also follows querier_rule.h.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "model/conditions/maintenance.h"
#include "model/lease.h"
#include "server/leases/querier_rule.h"
#include "store/leader_term.h"
#include "store/store.h"

namespace almanac::server {

/// The lease as it stands, and whether the caller has it.
struct LeaseAnswer {
  bool is_granted = false;
  model::Lease lease;
};

struct QuerierClearance {
  QuerierStop stop = QuerierStop::kHarmless;
  Duration waited{};  ///< Since the first check that found `stop` harmful.
  std::optional<Recomputation> recomputation{};
  WallTime gap_start{};  ///< Results from this time on can be missing, unless `stop` is harmless.
};

/// Thread-safe; never blocks. What is answered from memory is what was replicated: a member that
/// leads no longer without knowing it can't make anybody a holder.
class Leases {
 public:
  using Done = std::function<void(Result<LeaseAnswer>)>;

  using Report = std::function<std::shared_ptr<const supervisor::CensusReport>()>;

  /// `duration`: how long a grant lasts, more than 0. The references outlive this. `report` must
  /// not block; without it, the lease for continuous queries is like any other.
  Leases(store::Store& store, store::TermWatch& terms, Duration duration, const Clock& clock,
         Report report = nullptr)
      : store_(store),
        terms_(terms),
        duration_(duration),
        clock_(clock),
        report_(std::move(report)) {}

  /// `done` runs once, on any thread. kNotLeader, kUnavailable: ask the leader; kInvalid: the name;
  /// kExhausted: too many leases are held.
  void Acquire(std::string name, NodeId owner, Done done);

  /// Call it a few times a second, from one thread.
  void Tick();
  /// For how long continuous queries have existed under this leader, and no data node has asked for
  /// their lease. Zero on a follower, and while a node that runs them rarely is not late.
  [[nodiscard]] Duration querier_silence();

  /// What the stop of a node in maintenance or draining would do to the continuous queries now.
  [[nodiscard]] QuerierClearance CheckStop(NodeId node);
  /// Empty on a follower.
  [[nodiscard]] UnsafeQueriers FindUnsafe();

 private:
  /// What the leader keeps for one term, about the lease for continuous queries. Guarded by mutex_.
  struct Querier {
    explicit Querier(Instant leads_since) : rule(leads_since) {}

    QuerierRule rule;
    std::optional<Instant> silent_since;  ///< Nothing while no request is expected.
    QuerierFacts facts{};
    std::shared_ptr<const supervisor::CensusReport> report{};  ///< `facts` follow from these four.
    std::vector<model::MaintenanceMark> marks{};
    std::shared_ptr<const model::Placement> placement{};
    std::shared_ptr<const model::ShardJobs> jobs{};
    std::map<NodeId, Instant> waiting_since{};
  };

  /// Null on a follower, and without `report_`.
  [[nodiscard]] std::shared_ptr<Querier> CurrentQuerier();
  /// Needs mutex_. Nothing if `querier` is null, or the rule does not apply. The result refers to
  /// both arguments.
  [[nodiscard]] std::optional<QuerierSituation> Observe(const store::View& view, Querier* querier);
  void AcquireQuerier(NodeId owner, Done done);
  void AcquirePlainly(std::string name, NodeId owner, Done done);
  /// By an entry of the log.
  void Order(std::string name, NodeId owner, Done done);
  void Order(const model::Command& command, std::string name, NodeId owner, Done done);

  store::Store& store_;
  store::TermWatch& terms_;
  const Duration duration_;
  const Clock& clock_;
  const Report report_;
  /// Stands for the lease for continuous queries before its first grant.
  const model::Lease ungranted_{
      std::string(model::kContinuousQuerier), {}, 0, 0, duration_.count(), {}};
  std::mutex mutex_;
  Instant next_tick_ = Instant::min();  ///< Confined to Tick().
};

}  // namespace almanac::server
