// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs a search for a bug in a child process, which may abort, and decides what the child found.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <sys/types.h>

namespace almanac::testing::sim {

struct Verdict {
  enum class Kind {
    kClean,   ///< The child exited normally and reported nothing.
    kCaught,  ///< It reported a violation, or a CHECK aborted it.
    kBroken,  ///< It crashed, timed out or exited with an error. That proves nothing.
  };
  Kind kind = Kind::kBroken;
  std::uint64_t seed = 0;  ///< The last seed that the child started.
  std::string reason;      ///< The first violation, the failed CHECK, or how the child ended.
  std::string output;      ///< All that the child wrote.
  int exit_code = -1;      ///< -1 if a signal ended the child.
};

/// The child calls these. Apart from a failed CHECK, no other output affects the verdict.
void ReportSeed(std::uint64_t seed);
void ReportViolation(std::string_view violation);

class Hunt {
 public:
  /// Starts `search` in a child process. The calling process must have one thread.
  explicit Hunt(const std::function<void()>& search);
  /// Waits for the child. Call it exactly once.
  [[nodiscard]] Verdict Finish() const;

 private:
  pid_t child_ = 0;
  int output_ = -1;
};

}  // namespace almanac::testing::sim
