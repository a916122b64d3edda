// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Programs that run a simulation for one seed after the other: NAME [--seed N | --seeds A..B]
// [--minutes N] [--print]
//
// Without arguments: the kept seeds, then CI's share, and two seeds twice to see that they are
// repeated to the last byte. --minutes goes on from the first seed for so long. A seed that fails
// prints what was violated and the line that shows it again. The run ends with the counts of faults
// and operations; with 100 seeds or more, it fails if a claimed kind never occurred.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/digest.h"
#include "testing/coverage.h"

namespace almanac::testing::sim {

struct SeedOutcome {
  std::vector<std::string> violations;
  Digest trace;
  Coverage coverage;
};

struct SeedsProgram {
  std::string name;
  /// Lines "SEED sentence"; what begins with # is a comment.
  std::string regressions_path;
  /// CI's share.
  std::uint64_t first = 1;
  std::uint64_t last = 1;
  /// That share CI's seeds among them.
  unsigned processes = 1;
  std::function<SeedOutcome(std::uint64_t seed, bool is_printing)> run;
  /// The kinds of faults and operations that the seeds must reach together.
  std::vector<std::string> claims;
};

/// The exit status.
[[nodiscard]] int SeedsMain(const SeedsProgram& program,
                            const std::vector<std::string_view>& arguments);

}  // namespace almanac::testing::sim
