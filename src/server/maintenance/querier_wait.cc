// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/maintenance/querier_wait.h"

#include <chrono>
#include <string>

#include "base/go/go_time.h"
#include "base/os/await.h"
#include "model/lookups.h"
#include "server/leases/querier_advice.h"
#include "supervisor/census/census.h"

namespace almanac::server {
namespace {

/// A handover takes up to five requests, a second apart. The first step waits for it, so that a
/// client that checks only once does not fail because of it.
constexpr std::chrono::seconds kHandoverTime{6};
constexpr std::chrono::milliseconds kBetweenQuerierChecks{50};
/// How long `remove-data` waits for a handover. It allows for a few seconds in each run.
constexpr std::chrono::seconds kDrainedHandoverTime{20};

std::string WarnOfMissingSuccessor(const MaintenanceEnvironment& env, const std::string& address,
                                   WallTime gap_start) {
  const std::vector<NodeId> unsafe = env.leases.FindUnsafe().nodes;
  std::string text = address + " runs the continuous queries, and no " +
                     (unsafe.empty() ? "ready" : "safe") +
                     " node asks to take over; its stop can leave " + DescribeGap(gap_start);
  if (unsafe.empty()) return text;
  const auto report = env.census.report();
  const RestartAdvice advice =
      AdviseRestart(supervisor::fitness::Judge(*report), unsafe, env.health.clock.WallNow());
  return text + "; " + advice.cause + "; to avoid the gap, end this maintenance, and first " +
         advice.remedy;
}

}  // namespace

void AwaitQuerier(const MaintenanceEnvironment& env, const MaintenanceRequest& request,
                  MaintenanceOutcome* outcome) {
  if (request.is_server) return;
  const bool waits = request.action == MaintenanceAction::kConfirm && !request.is_dry_run;
  const Clock& clock = env.health.clock;
  QuerierClearance found;
  static_cast<void>(PollUntil(clock, clock.Now() + kHandoverTime, kBetweenQuerierChecks, [&] {
    found = env.leases.CheckStop(request.node);
    return !waits ||
           (found.stop != QuerierStop::kHandingOver && found.stop != QuerierStop::kRunning) ||
           found.waited >= kHandoverTime;
  }));
  const auto cluster = env.store.view()->cluster;
  const Recomputation again = found.recomputation.value_or(Recomputation());
  if (const model::Node* node = model::FindDataNode(cluster->public_state(), again.node)) {
    outcome->warnings.push_back(
        node->tcp_address + " takes over the continuous queries, and recomputes all results from " +
        FormatGoTime(again.since) +
        " until now, because it has run them before; a result changes if you have deleted its "
        "source points");
  }
  if (found.stop == QuerierStop::kNoSuccessor) {
    outcome->warnings.push_back(WarnOfMissingSuccessor(env, request.address, found.gap_start));
  } else if (found.stop == QuerierStop::kBetweenRuns) {
    outcome->warnings.push_back(
        request.address +
        " runs the continuous queries too rarely to hand them over; its stop can leave " +
        DescribeGap(found.gap_start));
  } else if (waits && found.stop == QuerierStop::kHandingOver) {
    outcome->obstacles.push_back(
        {ObstacleKind::kQueries,
         request.address + " has not handed over the continuous queries, whose results after " +
             FormatGapStart(found.gap_start) + " depend on it"});
  } else if (waits && found.stop == QuerierStop::kRunning) {
    outcome->obstacles.push_back(
        {ObstacleKind::kQueries,
         "a run of the continuous queries has not ended, and may be reading " + request.address});
  }
}

std::string AwaitDrainedQuerier(Leases& leases, const Clock& clock, const model::Node& node) {
  QuerierClearance found;
  static_cast<void>(
      PollUntil(clock, clock.Now() + kDrainedHandoverTime, kBetweenQuerierChecks, [&] {
        found = leases.CheckStop(node.id);
        return found.stop != QuerierStop::kHandingOver;
      }));
  if (found.stop == QuerierStop::kHarmless || found.stop == QuerierStop::kRunning) return "";
  return node.tcp_address + " had not handed over the continuous queries; its removal can leave " +
         DescribeGap(found.gap_start);
}

}  // namespace almanac::server
