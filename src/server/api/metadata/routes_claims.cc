// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// POST /merges/claim: takes, renews or ends the claim of a `restore -merge` (fitness/claims.h).
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/go/go_duration.h"
#include "model/conditions/maintenance.h"
#include "model/lease.h"
#include "server/api/metadata/routes_restores.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/census_report.h"
#include "supervisor/fitness/claims.h"
#include "supervisor/fitness/table.h"

namespace almanac::server::routes {
namespace {

constexpr std::chrono::minutes kClaimHoldMax{10};

/// Takes the slot that `claim.owner` holds, or else a free one. Returns whether the claim is new.
Result<bool> AcquireOrRenewClaim(const CallPtr& call, const std::string& database,
                                 model::AcquireLease claim) {
  store::Store& store = call->context().store;
  const auto cluster = store.view()->cluster;
  for (const bool wants_own : {true, false}) {
    for (std::size_t slot = 0; slot < supervisor::fitness::kClaimSlots; ++slot) {
      claim.name = supervisor::fitness::ClaimLeaseName(database, slot);
      const model::Lease* lease = model::FindLease(*cluster->private_state().leases, claim.name);
      const bool is_held = lease != nullptr && model::IsHeld(*lease, store.ClusterTimeNow());
      if (wants_own ? !is_held || lease->owner != claim.owner : is_held) continue;
      const auto taken = store::ExecuteAndWait(store, call->context().clock, claim, call->origin());
      if (taken) return !wants_own;
      // Rejected: another `restore -merge` has just taken the slot.
      if (taken.error().code != ErrorCode::kRejected) return std::unexpected(taken.error());
    }
  }
  return Fail(ErrorCode::kPrecondition, "too many merges into this database are running");
}

/// An owner in maintenance may stop at any moment, and `restore -merge` would then fail halfway.
void WarnOfOwnerInMaintenance(const CallPtr& call, const std::string& database) {
  const ApiContext& context = call->context();
  const auto cluster = context.store.view()->cluster;
  for (const model::Node& node : cluster->public_state().data_nodes->nodes) {
    if (!model::IsInMaintenance(*cluster, node.id, context.clock.WallNow())) continue;
    bool is_owner = false;
    supervisor::ForEachKeptShard(
        *cluster, [&](const model::Database& of, const auto&, const model::Shard& shard) {
          is_owner = is_owner || (of.name == database && shard.owners.Contains(node.id));
        });
    if (!is_owner) continue;
    call->SetHeader(kWarningHeader,
                    supervisor::fitness::Describe(supervisor::fitness::Condition::kMaintenance,
                                                  node.tcp_address) +
                        "; if it stops, the merge fails and must be repeated");
    return;
  }
}

}  // namespace

void ClaimForMerge(const CallPtr& call) {
  JobParameters parameters(call);
  std::string database = call->Parameter("database");
  const NodeId runner(parameters.Number("runner"));
  const Duration hold = ParseGoDuration(call->Parameter("hold")).value_or(Duration::min());
  if (database.empty()) parameters.Reject("'database' is required");
  if (hold < Duration::zero() || hold > kClaimHoldMax) {
    parameters.Reject("'hold' must be a duration from 0s to " + FormatGoDuration(kClaimHoldMax));
  }
  if (!parameters.Accept()) return;
  OnDataWorker(call, [call, database = std::move(database), runner, hold] {
    // A lease cannot be ended, but it can be renewed for a nanosecond.
    const Result<bool> is_new =
        AcquireOrRenewClaim(call, database, {"", runner, std::max<std::int64_t>(hold.count(), 1)});
    if (!is_new) return FailJobRequest(call, is_new.error());
    // Claim first and check afterwards, so that a concurrent `maintenance start` either is seen
    // here, or sees the claim.
    if (*is_new) WarnOfOwnerInMaintenance(call, database);
    call->Empty(204);
  });
}

}  // namespace almanac::server::routes
