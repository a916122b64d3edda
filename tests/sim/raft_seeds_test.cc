// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A replicated group under random faults from seeds: raft_seeds_test [--seed N | --seeds A..B]
// [--minutes N] [--print]
//
// Layer: tests/sim.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "raft_workload.h"
#include "seeds_main.h"

namespace almanac::testing::sim {
namespace {

// A sanitizer costs a factor of ten, and looks for what shows in any seed.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
constexpr std::uint64_t kLast = 100;
#else
constexpr std::uint64_t kLast = 500;
#endif

int Main(const std::vector<std::string_view>& arguments) {
  const auto run = [](std::uint64_t seed, bool is_printing) {
    WorkloadResult result = RaftWorkload(seed, is_printing).Run();
    if (result.operations < kOperationsMin) {
      result.violations.push_back("only " + std::to_string(result.operations) +
                                  " operations: the seed tests too little");
    }
    return SeedOutcome{std::move(result.violations), result.trace, std::move(result.coverage)};
  };
  const std::vector<std::string> claims = {
      // Faults.
      "lost packet", "duplicated packet", "reordered packet", "partition", "one-way partition",
      "closed port of a dead peer", "closed port of a living peer", "lost write", "torn write",
      "full disk", "hung write", "crash of a leader", "crash of another member",
      "crash of all members",
      // Operations.
      "command", "read", "transfer", "added learner", "promotion", "removed voter",
      "removed learner", "re-election", "received snapshot"};
  return SeedsMain({.name = "raft_seeds_test",
                    .regressions_path = ALMANAC_SIM_REGRESSIONS,
                    .last = kLast,
                    .run = run,
                    .claims = claims},
                   arguments);
}

}  // namespace
}  // namespace almanac::testing::sim

int main(int argc, char** argv) {
  return almanac::testing::sim::Main(std::vector<std::string_view>(argv + 1, argv + argc));
}
