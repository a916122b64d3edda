// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds evidence that a copy has lost points, without reading it. Sizes alone prove little: one
// replica's log can be many times the size of the file that another has made of it.
//
// Layer: server/shards. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/clock.h"
#include "server/shards/verify/replica_check.h"

namespace almanac::server {

/// Whether the sizes alone show that this copy lacks most values.
[[nodiscard]] bool IsHollow(const ReplicaCheck& check, const CheckedOwner& owner);

enum class LossSign : std::uint8_t {
  kNone,
  kNeedsStatistics,  ///< A copy is too small. Handoff or a flush may explain that.
  kEvident,
};

/// Of one shard. Thread-compatible.
class LossWatch {
 public:
  /// `statistics_at`: the running nodes were last asked for their statistics no earlier than this.
  /// `tick` is the usual time between two calls.
  [[nodiscard]] LossSign Observe(const ReplicaCheck& check, Instant statistics_at, Duration tick);
  /// A comparison has accounted for these sizes.
  void Accept(const ReplicaCheck& check);

 private:
  struct Copy {
    std::uint64_t accepted_gap = 0;  ///< To the largest copy.
    std::uint64_t even_size = 0;     ///< Of the largest copy, when this one last kept up.
    std::optional<Instant> behind_since{};
    std::uint64_t bytes_then = 0;  ///< Both at `behind_since`.
    std::uint64_t largest_then = 0;
    std::optional<Instant> unexplained_at{};  ///< By statistics from after `behind_since`.
    /// As of the last statistics, and the largest of the other copies then.
    std::optional<std::uint64_t> file_bytes{};
    std::uint64_t other_file_bytes = 0;
    std::optional<Instant> restarted_at{};
    bool has_lost_files = false;
  };

  static void ObserveFiles(const ReplicaCheck& check, const CheckedOwner& owner, Copy* copy);
  void ObserveSize(const ReplicaCheck& check, const CheckedOwner& owner, Copy* copy) const;

  std::map<NodeId, Copy> copies_;
  Instant listed_at_ = Instant::min();
  std::optional<std::uint64_t> largest_;  ///< At `listed_at_`.
};

}  // namespace almanac::server
