// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The steps that take a node out of service and back into it. A step does not wait for its
// obstacles to clear. It reports them, and the client repeats the request to the current leader.
//
// Layer: server/maintenance. Blocking: for worker threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/health/gather.h"
#include "server/leases/leases.h"
#include "server/maintenance/stop_check.h"

namespace almanac::server {

enum class MaintenanceAction : std::uint8_t {
  kStart,    ///< Puts the node in maintenance (*marks* it) if it may stop.
  kConfirm,  ///< Checks a marked node again, with its own queues, and moves leadership away.
  kEnd,      ///< Removes the mark, and checks that the node is back in service.
};

struct MaintenanceRequest {
  MaintenanceAction action = MaintenanceAction::kStart;
  NodeId node{};
  std::string address{};
  bool is_server = false;
  bool is_forced = false;
  bool is_dry_run = false;
  Duration lifetime{};
  model::Origin origin{};
  bool keeps_mark = false;  ///< For kEnd: the mark stays while the node is on its way back.
};

struct MaintenanceOutcome {
  StopObstacles obstacles{};            ///< Empty if the step has succeeded.
  StopObstacles outages{};              ///< The obstacles that the request's force has accepted.
  std::optional<WallTime> until{};      ///< Set while the node is marked.
  std::vector<std::string> warnings{};  ///< What the step could not do, although it succeeded.
  std::size_t removable_queues = 0;     ///< CountRemovableQueues(), when a data node is confirmed.
};

/// Borrowed for the call.
struct MaintenanceEnvironment {
  store::Store& store;
  supervisor::Census& census;
  const HealthSources& health;
  std::function<Status(NodeId)> renew_marker;  ///< ReturnWatch::RenewMarker().
  Leases& leases;
};

/// kNotLeader on a follower. kPrecondition if a node that is to be confirmed has no mark.
[[nodiscard]] Result<MaintenanceOutcome> RunMaintenanceStep(const MaintenanceEnvironment& env,
                                                            const MaintenanceRequest& request);

}  // namespace almanac::server
