// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/maintenance/querier_wait.h"

#include <chrono>
#include <string>

#include "base/os/await.h"

namespace almanac::server {
namespace {

constexpr std::chrono::minutes kQuerierWaitMax{1};
/// A handover takes up to five requests, a second apart. The first step waits for it, so that a
/// client that checks only once does not fail because of it.
constexpr std::chrono::seconds kHandoverTime{6};
constexpr std::chrono::milliseconds kBetweenQuerierChecks{50};

}  // namespace

void AwaitQuerier(Leases& leases, const Clock& clock, const MaintenanceRequest& request,
                  MaintenanceOutcome* outcome) {
  if (request.action != MaintenanceAction::kConfirm || request.is_server || request.is_dry_run) {
    return;
  }
  QuerierClearance found;
  static_cast<void>(PollUntil(clock, clock.Now() + kHandoverTime, kBetweenQuerierChecks, [&] {
    found = leases.CheckStop(request.node);
    return found.stop == QuerierStop::kHarmless || found.stop == QuerierStop::kNoSuccessor ||
           found.waited >= kHandoverTime;
  }));
  if (found.stop == QuerierStop::kHarmless) return;
  std::string text = "a run of the continuous queries has not ended, and may be reading ";
  if (found.stop == QuerierStop::kRunning) {
    text += request.address;
  } else if (found.stop == QuerierStop::kHandingOver) {
    text = request.address + " has not handed over the continuous queries";
  } else {
    text = request.address + " runs the continuous queries, and no ready node asks to take over";
  }
  if (found.stop != QuerierStop::kNoSuccessor && found.waited < kQuerierWaitMax) {
    outcome->obstacles.push_back({ObstacleKind::kQueries, text});
  } else {
    outcome->warnings.push_back(text + "; its stop can leave a gap in their results");
  }
}

}  // namespace almanac::server
