// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Watches shards that take writes for signs that a replica has lost points. Such a shard is
// compared only after a sign, because a comparison flushes it. Sizes alone never decide a verdict:
// the same points can take many times more bytes in one replica's write-ahead log than in another's
// TSM file.
//
// Layer: supervisor/verify. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/clock.h"
#include "supervisor/jobs/replica_check.h"

namespace almanac::supervisor {

enum class LossSign : std::uint8_t {
  kNone,
  kNeedsStatistics,  ///< A copy is too small. Handoff or a flush may explain that.
  kEvident,
};

/// Follows the copies of one shard. Thread-compatible.
class LossWatch {
 public:
  /// The statistics of all running nodes were requested at `statistics_at` or later. `tick` is the
  /// usual time between two calls.
  [[nodiscard]] LossSign Observe(const ReplicaCheck& check, Instant statistics_at, Duration tick);
  /// Takes the current sizes as normal, because a comparison has examined these copies.
  void Accept(const ReplicaCheck& check);

 private:
  struct Copy {
    std::uint64_t accepted_gap = 0;  ///< How much smaller than the largest copy it may be.
    std::uint64_t even_size = 0;     ///< The largest copy's size when this one last kept up.
    std::optional<Instant> behind_since{};
    std::uint64_t bytes_then = 0;  ///< This copy's size at `behind_since`.
    std::uint64_t largest_then = 0;
    /// When statistics showed that no handoff queue explains the gap.
    std::optional<Instant> unexplained_at{};
    /// The TSM bytes of this copy, and of the largest other one, in the last statistics.
    std::optional<std::uint64_t> file_bytes{};
    std::uint64_t other_file_bytes = 0;
    std::optional<Instant> restarted_at{};
    bool has_lost_points = false;
  };

  static void ObserveFiles(const ReplicaCheck& check, const CheckedOwner& owner, Copy* copy);
  void ObserveSize(const ReplicaCheck& check, const CheckedOwner& owner, Copy* copy) const;

  std::map<NodeId, Copy> copies_;
  Instant listed_at_ = Instant::min();
  std::optional<std::uint64_t> largest_;  ///< The size of the largest copy at `listed_at_`.
};

}  // namespace almanac::supervisor
