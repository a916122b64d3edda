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

/// What one seed did; summed up over seeds.
struct WorkloadCounts {
  std::uint64_t operations = 0;
  std::uint64_t acknowledged = 0;
  std::uint64_t reads = 0;
  std::uint64_t changes = 0;
  std::uint64_t removals = 0;
  std::uint64_t elections = 0;
  std::uint64_t crashes = 0;
  std::uint64_t snapshots_received = 0;
  std::uint64_t disk_faults = 0;
  std::uint64_t packets = 0;

  WorkloadCounts& operator+=(const WorkloadCounts& other);
  [[nodiscard]] std::string ToString() const;
};

struct WorkloadResult {
  std::vector<std::string> violations;
  Digest trace;
  WorkloadCounts counts;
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
  void Remove(RaftId leader, RaftId id);
  void FinishRemovals(RaftId leader, const consensus::Configuration& now);
  /// Most members find the port of `id` closed.
  void ClosePort(RaftId id);
  void CrashStep();
  void CutStep();
  void DiskStep();
  void CrashFor(RaftId id, Duration time);
  [[nodiscard]] RaftId Pick(const std::vector<RaftId>& ids);
  [[nodiscard]] Duration Millis(std::uint64_t low, std::uint64_t width);

  SimWorld world_;
  Random& random_;
  DiskFaults disk_;
  SimGroup group_;
  RaftId next_id_;
  WorkloadCounts counts_;
};

}  // namespace almanac::testing::sim
