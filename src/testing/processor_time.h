// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Measures CPU time, for tests that check that a cost does not grow with the size of the state.
// Compare two measurements from one run, because a fixed bound would depend on the machine, its
// load and the build.
//
// Layer: testing.
#pragma once

#include <ctime>

namespace almanac {

/// The processor time that this process uses while `work` runs. Waiting for a core does not count.
template <typename Work>
double ProcessorMicroseconds(const Work& work) {
  const std::clock_t start = std::clock();
  work();
  return 1e6 * static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC;
}

}  // namespace almanac
