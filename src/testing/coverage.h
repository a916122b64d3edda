// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Shows that a seeded test reaches the faults and operations that it claims.
//
// Layer: testing.
#pragma once

#include <cstdint>
#include <iostream>
#include <map>
#include <string>
#include <vector>

namespace almanac::testing {

/// By kind, the faults that have taken effect and the operations that have succeeded.
using Coverage = std::map<std::string, std::uint64_t>;

/// Prints the counts, and returns the claimed kinds that never occurred.
[[nodiscard]] inline std::string ReportUnreached(Coverage coverage,
                                                 const std::vector<std::string>& claims) {
  std::string unreached;
  for (const std::string& kind : claims) unreached += coverage[kind] == 0 ? kind + "; " : "";
  for (const auto& [kind, count] : coverage) std::cout << "  " << kind << ": " << count << "\n";
  return unreached;
}

}  // namespace almanac::testing
