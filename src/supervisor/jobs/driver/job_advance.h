// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The progress of a job, including partial credit for running tasks. Many tasks wait for their
// grace at the same time, so a count of finished tasks can stand still for minutes.
//
// Layer: supervisor/jobs/driver. Pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "model/jobs/shard_jobs.h"
#include "supervisor/jobs/driver/job_transfers.h"

namespace almanac::supervisor {

struct JobAdvance {
  std::size_t running = 0;    ///< Tasks that have begun and not finished.
  std::uint64_t percent = 0;  ///< Rounded down; 100 only when every task has finished.
};

/// Linear in the number of unfinished tasks.
[[nodiscard]] JobAdvance AdvanceOf(const model::ShardJob& job, const JobTransfers& transfers = {});

/// The size of the finished tasks, without those that failed or were cancelled.
[[nodiscard]] std::uint64_t BytesDone(const model::ShardJob& job);

/// Estimates a running job's remaining time from its successful and its running tasks. Returns
/// nothing until one has succeeded, because a refused task ends much sooner than one that works.
[[nodiscard]] std::optional<std::uint64_t> SecondsLeft(const model::ShardJob& job, WallTime now,
                                                       const JobTransfers& transfers = {});

struct JobRate {
  std::uint64_t bytes_per_second = 0;  ///< The job's average rate of reading.
  /// The time for the reads that remain, without any waits. It is unknown while much of the job is
  /// being read again, or has read more than expected. SecondsLeft() then returns nothing either.
  std::optional<std::chrono::seconds> time_left;
};

/// Returns nothing unless the job is reading.
[[nodiscard]] std::optional<JobRate> EstimateTransfers(const model::ShardJob& job,
                                                       const JobTransfers& transfers);

}  // namespace almanac::supervisor
