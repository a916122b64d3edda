// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Asks the members for their feature levels, and raises the cluster's level on the leader.
//
// Layer: server/upgrade. The decision is in gate_step.h.
#pragma once

#include <mutex>
#include <string>

#include "base/clock.h"
#include "base/os/thread.h"
#include "server/membership/errand.h"
#include "server/membership/member.h"
#include "server/membership/membership_actions.h"
#include "server/upgrade/gate_step.h"

namespace almanac::server {

/// Borrowed for the gate's life.
struct UpgradeGateEnvironment {
  const store::Store& store;
  const Member& member;
  MembershipActions& actions;
  PeerApi& peers;
  WorkerPool& pool;
  const Clock& clock;
};

/// Thread-safe. Does nothing once the cluster has this program's level. Until then followers ask
/// too, so that they can name an outdated leader.
class UpgradeGate {
 public:
  explicit UpgradeGate(const UpgradeGateEnvironment& environment) : env_(environment) {}

  /// Call a few times a second; never blocks.
  void Tick();
  /// Names the members that keep the level from rising; empty if none is known.
  [[nodiscard]] std::string blockers() const;

 private:
  [[nodiscard]] bool IsPending() const;
  void RunRound();
  [[nodiscard]] ReportedLevels AskMembers(const model::Cluster& cluster) const;
  void Raise(const ReportedLevels& reported);

  const UpgradeGateEnvironment env_;
  mutable std::mutex mutex_;  ///< Leaf; guards the fields below.
  Errand round_;
  std::string blockers_;
};

}  // namespace almanac::server
