// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Processor time, for tests that a cost does not grow with the state. Compare two measurements of
// one run: a fixed bound depends on the machine, on its load and on the build.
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
