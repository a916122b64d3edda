// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whether this build is slow, so that a test does less work or waits longer.
//
// Layer: testing.
#pragma once

namespace almanac {

/// Sanitizers check each access to memory, and let nothing be used again soon: 5 to 17 times
/// slower, measured.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
inline constexpr double kSlownessOfBuild = 20;
#else
inline constexpr double kSlownessOfBuild = 1;
#endif

}  // namespace almanac
