// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/leases/leases.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/planted.h"
#include "model/apply/rejections.h"
#include "model/lookups.h"
#include "supervisor/gaps/results/run_watch.h"

namespace almanac::server {
namespace {

/// Whether the expiration that is shown lies where that of a young lease lies. After a change of
/// leaders cluster time lags, and clocks differ: then a lease that is young may be shown as one
/// that has run out (decision 0016).
bool IsShownAsYoung(const model::Lease& lease, WallTime wall_now) {
  const std::int64_t left = lease.expires_wall - wall_now.unix_nanos;
  return left > lease.duration / 2 && left <= lease.duration;
}

/// What needs no entry: a refusal, and an early renewal of the lease for continuous queries, which
/// permits only one run. The holder of any other lease relies on a whole duration from each grant,
/// and a new leader knows only the renewals in the log.
std::optional<LeaseAnswer> FromMemory(const store::View& view, std::int64_t now, WallTime wall_now,
                                      std::string_view name, NodeId owner) {
  const model::Lease* lease = model::FindLease(*view.cluster->private_state().leases, name);
  if (lease == nullptr || !model::IsHeld(*lease, now)) return std::nullopt;
  if (lease->owner != owner) return LeaseAnswer{false, *lease};
  const std::int64_t left = lease->expires_at - now;
  const bool is_young = left > lease->duration / 2 && IsShownAsYoung(*lease, wall_now);
  const bool needs_entry = name != model::kContinuousQuerier || !is_young;
  if (needs_entry && !PLANTED(LeaseNeverRenewed)) return std::nullopt;
  return LeaseAnswer{true, *lease};
}

/// What an ordered acquisition came to. The lease is read from the state that has it, or a newer
/// one, in which somebody else may have got it since.
Result<LeaseAnswer> FromOutcome(const store::View& view, const model::Outcome& outcome,
                                std::string_view name, NodeId owner) {
  const model::Lease* lease = model::FindLease(*view.cluster->private_state().leases, name);
  if (outcome.ok() || outcome.error == model::text::kLeaseHeld) {
    if (lease == nullptr) {
      return Fail(ErrorCode::kUnavailable, "the lease expired before it could be returned; retry");
    }
    return LeaseAnswer{outcome.ok() && lease->owner == owner, *lease};
  }
  const bool is_full = outcome.error == model::text::kTooManyLeases;
  return Fail(is_full ? ErrorCode::kExhausted : ErrorCode::kInvalid, outcome.error);
}

bool HasContinuousQueries(const model::Cluster& cluster) {
  return cluster.public_state().databases.ForEachUntil(
      [](model::Ordinal, const model::Database& each) { return !each.continuous_queries.empty(); });
}

}  // namespace

void Leases::Tick() {
  const Instant now = clock_.Now();
  if (now < next_tick_) return;
  next_tick_ = now + std::chrono::seconds(2);
  const auto querier = CurrentQuerier();
  if (!querier) return;
  const bool has_queries = HasContinuousQueries(*store_.view()->cluster);
  const std::lock_guard lock(mutex_);
  if (has_queries) {
    querier->silent_since = querier->silent_since.value_or(now);
  } else {
    querier->silent_since.reset();
    querier->rule.NoteNoQueries(now);
  }
}

Duration Leases::querier_silence() {
  const auto querier = CurrentQuerier();
  const std::lock_guard lock(mutex_);
  const auto view = store_.view();
  const std::optional<QuerierSituation> at = Observe(*view, querier.get());
  if (!querier || (at && querier->rule.ExpectsRun(*at))) return {};
  const Instant now = clock_.Now();
  return now - querier->silent_since.value_or(now);
}

void Leases::Acquire(std::string name, NodeId owner, Done done) {
  // A data node that is no longer listed has node id 0. It cannot write the results of a query.
  if (owner == NodeId() && name == model::kContinuousQuerier) {
    return done(Fail(ErrorCode::kInvalid,
                     "lease continuous_querier needs a node id, and node id 0 belongs to no data "
                     "node; add the node with influxd-ctl add-data, or stop it"));
  }
  const auto consensus = store_.consensus();
  if (consensus == nullptr) {
    done(Fail(ErrorCode::kUnavailable, "no leader"));
    return;
  }
  if (!consensus->leadership().is_serving) return Order(std::move(name), owner, std::move(done));
  const auto view = store_.view();
  if (model::WasRemoved(view->cluster->public_state(), owner)) {
    // It may not know, and ask on and on. What it still has runs out, and then another one gets it.
    return done(Fail(ErrorCode::kInvalid, "node " + std::to_string(owner.value()) +
                                              " was removed from the cluster, and gets no lease"));
  }
  if (name != model::kContinuousQuerier) {
    return AcquirePlainly(std::move(name), owner, std::move(done));
  }
  if (const Status open = store_.CheckFloor(); !open) return done(std::unexpected(open.error()));
  AcquireQuerier(owner, std::move(done));
}

std::shared_ptr<Leases::Querier> Leases::CurrentQuerier() {
  const auto term = report_ ? terms_.current() : nullptr;
  return term ? term->Keep<Querier>(term->began_at()) : nullptr;
}

std::optional<QuerierSituation> Leases::Observe(const store::View& view, Querier* querier) {
  const model::Cluster& cluster = *view.cluster;
  const model::Lease* lease =
      model::FindLease(*cluster.private_state().leases, model::kContinuousQuerier);
  if (lease == nullptr) lease = &ungranted_;
  if (querier == nullptr || !HasContinuousQueries(cluster)) return std::nullopt;
  const WallTime wall_now = clock_.WallNow();
  auto report = report_();
  const std::vector<model::MaintenanceMark>& marks = model::MaintenanceOf(cluster).marks;
  const auto& placement = cluster.private_state().placement;
  const auto& jobs = cluster.private_state().shard_jobs;
  if (report != querier->report || marks != querier->marks || placement != querier->placement ||
      jobs != querier->jobs) {
    querier->facts = GatherQuerierFacts(supervisor::fitness::Judge({*report, cluster, wall_now}));
    querier->report = std::move(report);
    querier->marks = marks;
    querier->placement = placement;
    querier->jobs = jobs;
    std::erase_if(querier->waiting_since,
                  [&](const auto& each) { return !querier->facts.Of(each.first).is_leaving(); });
  }
  return QuerierSituation{*lease, store_.ClusterTimeNow(), querier->facts, clock_.Now(), wall_now};
}

QuerierClearance Leases::CheckStop(NodeId node) {
  const auto querier = CurrentQuerier();
  const std::lock_guard lock(mutex_);
  const auto view = store_.view();
  const std::optional<QuerierSituation> at = Observe(*view, querier.get());
  if (!at) return {};
  QuerierClearance found{querier->rule.CheckStop(*at, node),
                         {},
                         querier->rule.FindRecomputation(*at, node),
                         querier->rule.StartOfGap(*at, node)};
  if (found.stop == QuerierStop::kHarmless) {
    querier->waiting_since.erase(node);
  } else if (at->facts.Of(node).is_leaving()) {
    found.waited = at->now - querier->waiting_since.try_emplace(node, at->now).first->second;
  }
  return found;
}

UnsafeQueriers Leases::FindUnsafe() {
  const auto querier = CurrentQuerier();
  const std::lock_guard lock(mutex_);
  const auto view = store_.view();
  const std::optional<QuerierSituation> at = Observe(*view, querier.get());
  return at ? querier->rule.FindUnsafe(*at) : UnsafeQueriers();
}

void Leases::AcquireQuerier(NodeId owner, Done done) {
  const auto querier = CurrentQuerier();
  std::unique_lock lock(mutex_);
  if (querier) querier->silent_since = clock_.Now();
  const auto view = store_.view();
  const std::optional<QuerierSituation> at = Observe(*view, querier.get());
  const QuerierStep step = at ? querier->rule.Ask(*at, owner) : QuerierStep();
  lock.unlock();
  std::string name(model::kContinuousQuerier);
  if (const auto term = at ? terms_.current() : nullptr) {
    term->Keep<supervisor::gaps::RunWatch>()->NoteRequest(owner, step.to == owner);
  }
  // If this entry fails, the record stays, which is safe.
  if (step.forget) store_.ExecuteOwn(*step.forget, [](const Result<store::Executed>& /*done*/) {});
  if (!at || (step.kind == QuerierStep::Kind::kAcquire && step.records.empty())) {
    return AcquirePlainly(std::move(name), owner, std::move(done));
  }
  if (step.kind == QuerierStep::Kind::kRefuse) return done(LeaseAnswer{false, at->lease});
  if (step.kind == QuerierStep::Kind::kPause) {
    return AcquirePlainly(std::move(name), owner,
                          [done = std::move(done)](Result<LeaseAnswer> answer) {
                            if (answer) answer->is_granted = false;
                            done(std::move(answer));
                          });
  }
  const model::PassLease pass{at->lease.owner, step.to, duration_.count(),
                              step.idle_since.unix_nanos};
  const model::GrantQueries grant{pass, step.records, step.recomputes_since.unix_nanos,
                                  step.excuses_expiry};
  Order(grant, std::move(name), owner, std::move(done));
}

void Leases::AcquirePlainly(std::string name, NodeId owner, Done done) {
  const auto view = store_.view();
  const auto known = FromMemory(*view, store_.ClusterTimeNow(), clock_.WallNow(), name, owner);
  if (!known) return Order(std::move(name), owner, std::move(done));
  if (!known->is_granted) return done(*known);
  // A machine that was suspended comes back as the leader that it was, with the clocks of then: the
  // others may have given the lease to somebody else meanwhile.
  store_.ReadBarrier(
      [this, name = std::move(name), owner, done = std::move(done)](const Status& leads) mutable {
        const auto still =
            FromMemory(*store_.view(), store_.ClusterTimeNow(), clock_.WallNow(), name, owner);
        if (leads && still) return done(*still);
        Order(std::move(name), owner, std::move(done));
      });
}

void Leases::Order(std::string name, NodeId owner, Done done) {
  const model::AcquireLease command{name, owner, duration_.count()};
  Order(command, std::move(name), owner, std::move(done));
}

void Leases::Order(const model::Command& command, std::string name, NodeId owner, Done done) {
  store_.ExecuteOwn(command, [this, name = std::move(name), owner,
                              done = std::move(done)](Result<store::Executed> executed) {
    if (!executed) {
      done(std::unexpected(executed.error()));
      return;
    }
    done(FromOutcome(*store_.view(), executed->outcome, name, owner));
  });
}

}  // namespace almanac::server
