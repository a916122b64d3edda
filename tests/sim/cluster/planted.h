// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The bugs that are planted, and the switch.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace almanac::planted {

inline constexpr std::uint64_t kSeedBudget = 15;
/// The environment variable that names the bug to switch on when a process starts.
inline constexpr const char* kVariable = "ALMANAC_PLANTED_BUG";

struct Bug {
  std::string_view name;  ///< As in PLANTED(name).
  std::string_view what;  ///< One line: what is wrong, and whose real failure it was.
  /// The simulation must catch the bug within kSeedBudget seeds, starting at this one.
  std::uint64_t first_seed;
  /// If set, this case of planted_cases must catch the bug instead.
  std::string_view test_case = {};
};

[[nodiscard]] std::span<const Bug> Bugs();
/// Null view: none. For the whole process.
void SwitchOn(std::string_view bug);

}  // namespace almanac::planted
