// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One seed of the job simulation: a random cluster and workload, an operator who orders random jobs
// from the production planner, and faults that strike at the steps of those jobs.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <ostream>
#include <set>
#include <string>

#include "testing/sim/job_checker.h"

namespace almanac::testing::sim {

struct ScenarioResult {
  Violations violations{};
  Coverage coverage{};
  std::set<std::string> aims{};  ///< Where faults have struck, such as "old-disk source catch-up".
};

/// Writes each step and each fault to `trace`, unless that is null.
[[nodiscard]] ScenarioResult RunJobScenario(std::uint64_t seed, std::ostream* trace);

}  // namespace almanac::testing::sim
