// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/leases/leases.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/planted.h"
#include "model/apply/rejections.h"
#include "model/lookups.h"

namespace almanac::server {
namespace {

/// Whether the expiration that is shown lies where that of a young lease lies. After a change of
/// leaders cluster time lags, and clocks differ: then a lease that is young may be shown as one
/// that has run out (decision 0016).
bool IsShownAsYoung(const model::Lease& lease, WallTime wall_now) {
  const std::int64_t left = lease.expires_wall - wall_now.unix_nanos;
  return left > lease.duration / 2 && left <= lease.duration;
}

/// What needs no entry: a refusal, and a renewal that comes early.
std::optional<LeaseAnswer> FromMemory(const store::View& view, std::int64_t now, WallTime wall_now,
                                      std::string_view name, NodeId owner) {
  const model::Lease* lease = model::FindLease(*view.cluster->private_state().leases, name);
  if (lease == nullptr || !model::IsHeld(*lease, now)) return std::nullopt;
  if (lease->owner != owner) return LeaseAnswer{false, *lease};
  const std::int64_t left = lease->expires_at - now;
  const bool is_young = left > lease->duration / 2 && IsShownAsYoung(*lease, wall_now);
  if (!is_young && !PLANTED(LeaseNeverRenewed)) return std::nullopt;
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

}  // namespace

void Leases::Tick() {
  const Instant now = clock_.Now();
  if (now < next_tick_) return;
  next_tick_ = now + std::chrono::seconds(2);
  const auto consensus = store_.consensus();
  const auto view = store_.view();
  const bool expects_requests = consensus != nullptr && consensus->leadership().is_serving &&
                                view->cluster->public_state().databases.ForEachUntil(
                                    [](model::Ordinal, const model::Database& each) {
                                      return !each.continuous_queries.empty();
                                    });
  if (!expects_requests || querier_silent_since_.load() == Instant::max()) {
    querier_silent_since_ = expects_requests ? now : Instant::max();
  }
}

Duration Leases::querier_silence() const {
  const Instant now = clock_.Now();
  return now - std::min(now, querier_silent_since_.load());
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
  if (name == model::kContinuousQuerier) querier_silent_since_ = clock_.Now();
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
  store_.ExecuteOwn(command, [this, name = std::move(name), owner,
                              done = std::move(done)](Result<store::Executed> executed) {
    if (!executed) {
      done(tl::unexpected(executed.error()));
      return;
    }
    done(FromOutcome(*store_.view(), executed->outcome, name, owner));
  });
}

}  // namespace almanac::server
