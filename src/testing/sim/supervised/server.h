// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One process of a meta server. It has a store of its own, and the production supervisor and
// planner.
//
// Layer: testing/sim.
#pragma once

#include <functional>
#include <memory>

#include "http/server/exchange.h"
#include "supervisor/fitness/live_readiness.h"
#include "supervisor/orders/job_starter.h"
#include "supervisor/supervisor.h"
#include "testing/sim/supervised/hosts.h"
#include "testing/sim/supervised/replica.h"

namespace almanac::testing::sim {

struct SupervisingServer {
  SupervisingServer(SimHosts& its_hosts, const Clock& clock, const server::ShardsConfig& config,
                    Duration step_down_time, RaftId self, ModelledReplica::Order order);

  /// Plays GET /read-verdict.
  void Handle(const std::shared_ptr<http::Exchange>& exchange);
  void Stop();

  SimHosts& hosts;
  const Instant started_at = hosts.now();
  supervisor::fitness::LastVerdicts last_verdicts;
  std::stop_source stop;
  ModelledReplica replica;
  datanode::NodeObserver observer;
  WorkerPool background{"worker", 2, 2};
  supervisor::Supervisor parts;
  supervisor::JobStarter starter;
};

}  // namespace almanac::testing::sim
