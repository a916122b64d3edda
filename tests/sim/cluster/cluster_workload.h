// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A whole cluster under its users and random faults, all drawn from one seed.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/digest.h"
#include "sim_announcer.h"
#include "sim_client.h"
#include "sim_operator.h"
#include "sim_probe.h"
#include "sim_server.h"
#include "testing/sim/fiber_scheduler.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

struct ClusterResult {
  std::vector<std::string> violations;
  Digest trace;
  std::uint64_t operations = 0;  ///< That clients began.
  Coverage coverage;
};

/// The seed draws the configuration, too: how many servers and clients, their settings, the rates
/// of faults.
///
/// First the cluster forms, undisturbed. Phase one, safety: faults are on, and nothing that the
/// history forbids may happen. Phase two, liveness: all is healed, every server must come to the
/// newest state, every call end, and every client read and see what is newest, within bounded time.
class ClusterWorkload {
 public:
  explicit ClusterWorkload(std::uint64_t seed, bool is_printing = false);
  ~ClusterWorkload();
  [[nodiscard]] ClusterResult Run();

 private:
  void DrawServers();
  [[nodiscard]] bool Form();
  void FormAsOperator();
  void StartClients();
  void SafetyPhase();
  void FaultStep();
  void CrashStep();
  void CutStep();
  /// Most servers find the Raft port of `closed` closed, whether or not it runs.
  void ClosePort(const SimServer& closed);
  void DiskStep();
  void Restart(SimServer& server, Duration later);
  void Heal();
  void LivenessPhase();
  /// A server that is no member must know it, and have wiped itself, if anybody can tell it.
  [[nodiscard]] bool IsOut(SimServer& server) const;
  [[nodiscard]] bool HasConverged() const;
  [[nodiscard]] std::string WhyNotConverged() const;
  void End();
  [[nodiscard]] std::uint64_t operations() const;
  [[nodiscard]] bool RunUntil(const std::function<bool()>& holds, Duration patience);
  [[nodiscard]] SimServer& Any() { return *servers_[random_.Below(servers_.size())]; }
  [[nodiscard]] Duration Millis(std::uint64_t low, std::uint64_t width);

  SimWorld world_;
  Random& random_;
  FiberScheduler threads_;
  ClusterWorld cluster_;
  std::vector<std::unique_ptr<SimServer>> servers_;
  std::vector<std::unique_ptr<SimClient>> clients_;
  std::vector<std::unique_ptr<SimAnnouncer>> announcers_;
  std::unique_ptr<Thread> founder_;
  std::unique_ptr<SimProbe> probe_;
  std::unique_ptr<SimOperator> operator_;  ///< Null: membership stays as it is.
  const bool has_repairs_;                 ///< By the operator, of servers that are away for long.
  const bool has_exchanges_;               ///< Of addresses, by the operator.
  double fault_rate_ = 0;
  Duration lease_duration_{};
  bool is_formed_ = false;
  bool is_founder_done_ = false;
  bool is_healed_ = false;
};

}  // namespace almanac::testing::sim
