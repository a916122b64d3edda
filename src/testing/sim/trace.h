// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What happened in a simulated world: a hash that two runs of one seed must share, and lines to
// read on request.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string_view>

#include "base/digest.h"
#include "testing/sim/event_queue.h"

namespace almanac::testing::sim {

/// Thread-compatible.
class Trace {
 public:
  explicit Trace(const EventQueue& queue) : queue_(queue) {}

  /// One event: its kind, who takes part, its bytes.
  void Add(std::string_view kind, std::initializer_list<std::uint64_t> who,
           std::string_view bytes = {});
  [[nodiscard]] Digest digest() const { return builder_.Finish(); }
  /// Prints a line for every event: milliseconds, kind, who, size and digest of the bytes.
  void Print(bool on) { is_printing_ = on; }

 private:
  const EventQueue& queue_;
  DigestBuilder builder_;
  bool is_printing_ = false;
};

}  // namespace almanac::testing::sim
