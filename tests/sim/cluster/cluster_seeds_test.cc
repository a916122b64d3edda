// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A whole cluster under random faults from seeds: cluster_seeds_test [--seed N | --seeds A..B]
// [--minutes N] [--print]
//
// Layer: tests/sim.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cluster_workload.h"
#include "seeds_main.h"

namespace almanac::testing::sim {
namespace {

constexpr std::uint64_t kOperationsMin = 500;
// A sanitizer costs a factor of ten, and looks for what shows in any seed.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
constexpr std::uint64_t kLast = 40;
#else
constexpr std::uint64_t kLast = 2000;
#endif

int Main(const std::vector<std::string_view>& arguments) {
  const auto run = [](std::uint64_t seed, bool is_printing) {
    ClusterResult result = ClusterWorkload(seed, is_printing).Run();
    if (result.violations.empty() && result.operations < kOperationsMin) {
      result.violations.push_back("only " + std::to_string(result.operations) +
                                  " operations: the seed tests too little");
    }
    if (result.violations.empty() && result.coverage["delta"] == 0) {
      result.violations.emplace_back("no client has received a delta");
    }
    return SeedOutcome{std::move(result.violations), result.trace, std::move(result.coverage)};
  };
  const std::vector<std::string> claims = {
      // The network and the clocks.
      "lost packet", "duplicated packet", "reordered packet", "partition", "one-way partition",
      "closed port of a dead peer", "closed port of a living peer", "leader with a wrong clock",
      // Processes and disks.
      "crash of a leader", "crash of another server", "power cut of all servers", "stop",
      "lost write", "torn write", "full disk", "slow write", "hung write", "received snapshot",
      // The operator.
      "removal", "forced removal", "removal of a lost server", "join", "join in a member's absence",
      "re-admission", "moved Raft address", "exchanged addresses", "recovery",
      "interrupted recovery",
      // Clients.
      "create", "drop", "update", "query", "command without an id", "denied command",
      "unknown outcome", "repeated command", "consistent read", "watch", "delta", "lease",
      "change of a lease's holder", "announcement", "announcement read back"};
  return SeedsMain({.name = "cluster_seeds_test",
                    .regressions_path = ALMANAC_SIM_REGRESSIONS,
                    .last = kLast,
                    .processes = 2,
                    .run = run,
                    .claims = claims},
                   arguments);
}

}  // namespace
}  // namespace almanac::testing::sim

int main(int argc, char** argv) {
  return almanac::testing::sim::Main(std::vector<std::string_view>(argv + 1, argv + argc));
}
