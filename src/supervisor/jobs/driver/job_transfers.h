// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Counts the bytes that the leader reads for a job. They show how far a long step is, and whether
// a task that keeps failing still advances. A new leader counts from zero.
//
// Layer: supervisor/jobs/driver. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "base/clock.h"
#include "model/jobs/shard_task.h"

namespace almanac::supervisor {

/// How far a task has read in its current step. A failed attempt sets it back.
class StepBytes {
 public:
  [[nodiscard]] std::uint64_t position() const { return position_; }
  /// How many of the next `bytes` count as progress. After a single failure, all do. If attempts
  /// keep failing, only those count that no attempt has reached.
  [[nodiscard]] std::uint64_t CountNew(std::uint64_t bytes) const;
  /// Whether a failed attempt had already come further than the next `bytes` will.
  [[nodiscard]] bool Repeats(std::uint64_t bytes) const {
    return failures_ > 0 && position_ + bytes < furthest_;
  }

  void Add(std::uint64_t bytes) { position_ += bytes; }
  /// Notes that the last `bytes` were a finished upload, which later attempts do not repeat.
  void KeepUpload(std::uint64_t bytes) { kept_ = position_ = bytes; }
  /// Ends a failed attempt, and returns whether it came clearly further than all earlier ones.
  [[nodiscard]] bool FailAttempt(std::uint64_t shard_bytes);

 private:
  std::uint64_t position_ = 0;
  std::uint64_t kept_ = 0;
  std::uint64_t furthest_ = 0;
  unsigned failures_ = 0;  ///< Since the last attempt that came further, including that one.
};

/// Measures for how long bytes have been arriving, without the time that the job only waits.
class TransferTimer {
 public:
  /// Call it at least once a second with the job's total.
  void Sample(std::uint64_t total, Instant now);

  /// Whether bytes have arrived lately, and for long enough to give a rate.
  [[nodiscard]] bool has_rate() const;
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  [[nodiscard]] Duration time() const { return time_; }

 private:
  std::uint64_t bytes_ = 0;
  Duration time_{};
  Duration idle_{};
  Instant sampled_at_ = Instant::min();
};

/// A wait whose end the leader knows.
struct TimedWait {
  enum class Cause : std::uint8_t {
    kGrace,
    kGroupStart,  ///< A deletion must not be close to the start of a shard group.
  };
  Cause cause = Cause::kGrace;
  Duration left{};
};

struct JobTransfers {
  /// The totals of the tasks that have completed a step.
  struct StepCost {
    std::uint64_t shard_bytes = 0;
    std::uint64_t bytes_read = 0;
  };
  struct Task {
    model::TaskStep step = model::TaskStep::kQueued;
    std::uint64_t position = 0;  ///< See StepBytes.
    std::uint64_t uploaded = 0;  ///< By the upload that is running; 0 without one.
    bool reads_again = false;
  };

  std::uint64_t bytes_read = 0;
  std::uint64_t new_bytes = 0;  ///< See StepBytes::CountNew().
  TransferTimer timer{};
  std::uint64_t sampled_new_bytes = 0;  ///< Includes the operations that were running.
  WallTime advanced_at{};               ///< When `sampled_new_bytes` last grew.
  std::map<model::TaskStep, StepCost> costs{};
  std::map<std::size_t, Task> tasks{};  ///< The running ones, by their position in the job.
  std::uint64_t values_merged = 0;
  /// The timed wait that ends first. It is set only while no other task works.
  std::optional<TimedWait> wait{};
};

}  // namespace almanac::supervisor
