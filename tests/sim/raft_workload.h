// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A replicated group under random commands, membership changes and faults, all drawn from one seed.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/digest.h"
#include "testing/sim/group.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

/// Commands that a seed asks for at least.
inline constexpr std::uint64_t kOperationsMin = 500;

struct WorkloadResult {
  std::vector<std::string> violations;
  Digest trace;
  std::uint64_t operations = 0;  ///< That were requested.
  Coverage coverage;
};

/// The seed draws the configuration, too (swarm testing): sizes, limits, fault rates.
///
/// Phase one, safety: faults are on, and nothing that the checkers forbid may happen. Phase two,
/// liveness: all is healed, and the group must take a command, everywhere, within bounded time,
/// with everything answered.
class RaftWorkload {
 public:
  explicit RaftWorkload(std::uint64_t seed, bool is_printing = false,
                        const consensus::raft::GuardSwitches& guards = {});
  [[nodiscard]] WorkloadResult Run();

 private:
  [[nodiscard]] MemberOptions DrawMember(const consensus::raft::GuardSwitches& guards);
  void DrawFaults();
  void StartGroup();
  void SafetyPhase();
  void ClientStep(RaftId leader);
  void MembershipStep(RaftId leader);
  void AddStep(RaftId leader, const consensus::Configuration& now);
  void PromoteStep(RaftId leader, const consensus::MemberStatus& status);
  void RemoveStep(RaftId leader, const consensus::Configuration& now);
  void Remove(RaftId leader, RaftId id, const char* kind);
  void FinishRemovals(RaftId leader, const consensus::Configuration& now);
  /// Most members find the port of `id` closed.
  void ClosePort(RaftId id);
  void CrashStep();
  void CutStep();
  void DiskStep();
  void CrashFor(RaftId id, Duration time);
  /// Counts the request as `kind` if it succeeds.
  [[nodiscard]] SimGroup::Done Counted(const char* kind);
  [[nodiscard]] RaftId Pick(const std::vector<RaftId>& ids);
  [[nodiscard]] Duration Millis(std::uint64_t low, std::uint64_t width);

  SimWorld world_;
  Random& random_;
  DiskFaults disk_;
  SimGroup group_;
  RaftId next_id_;
};

}  // namespace almanac::testing::sim
