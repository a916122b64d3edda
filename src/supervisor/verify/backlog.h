// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The work that verification has yet to do, and an estimate of its duration.
//
// Layer: supervisor/verify. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/clock.h"

namespace almanac::supervisor {

struct VerificationBacklog {
  std::size_t shards = 0;   ///< Waiting for a comparison, or in one.
  std::uint64_t bytes = 0;  ///< The listed size of all copies of those shards.
  /// Unset until the first comparison has ended, if verify-rate is unlimited.
  std::optional<Duration> time_left{};
  Duration longest_wait{};
  /// Replicated shards that take no writes, whose owners are up, and on which no job works.
  std::size_t at_rest = 0;
  std::size_t verified_at_rest = 0;
  std::size_t busy = 0;  ///< Replicated shards that take writes.

  /// Rounded down.
  [[nodiscard]] std::size_t verified_percent() const {
    return at_rest == 0 ? 100 : verified_at_rest * 100 / at_rest;
  }
};

/// Estimates comparison times as a cost per shard plus a cost per byte. Thread-compatible.
class ComparisonSpeed {
 public:
  /// `rate` is the configured verify-rate. It serves as the speed until large shards have been
  /// measured.
  explicit ComparisonSpeed(std::uint64_t rate);

  void Add(std::uint64_t bytes, Duration took);
  [[nodiscard]] std::optional<Duration> TimeFor(std::size_t shards, std::uint64_t bytes) const;

 private:
  std::optional<Duration> per_shard_;  ///< A moving average over small shards.
  double bytes_ = 0;
  double seconds_ = 0;  ///< The time for `bytes_`, without the cost per shard.
};

}  // namespace almanac::supervisor
