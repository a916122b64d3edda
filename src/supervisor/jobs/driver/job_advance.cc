// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/driver/job_advance.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>

#include "base/transfer_estimate.h"

namespace almanac::supervisor {
namespace {

/// The part of a task, in percent, that is done when it reaches its step. The steps that undo a
/// copy rank above those that they can follow, so that a job's percentage does not fall.
double PercentOf(const model::ShardTask& task) {
  using model::TaskStep;
  if (task.step == TaskStep::kCopy && task.wait != model::TaskWait::kNone) return 45;
  switch (task.step) {
    case TaskStep::kQueued:
    case TaskStep::kClear:
    case TaskStep::kCopy:
    case TaskStep::kMerge:
      return 0;
    case TaskStep::kAdmit:
      return 50;
    case TaskStep::kCatchUp:
      return 60;
    case TaskStep::kRetire:
    case TaskStep::kDiscard:
    case TaskStep::kWithdraw:
      return 80;
    case TaskStep::kDelete:
      return 95;
    case TaskStep::kFinished:
      break;
  }
  return 100;
}

/// A step that reads whole copies.
struct ReadingStep {
  model::TaskStep step;
  double passes;   ///< How often it usually reads the shard's size, with two replicas.
  double percent;  ///< What its reads add to PercentOf() at most.
};

constexpr std::array kReadingSteps{
    ReadingStep{model::TaskStep::kCopy, 1, 45}, ReadingStep{model::TaskStep::kCatchUp, 1, 20},
    ReadingStep{model::TaskStep::kMerge, 4, 80}, ReadingStep{model::TaskStep::kRetire, 2, 15}};

/// Whether the task is reading in `step`, or will come to it.
bool HasReadsLeftIn(const model::ShardTask& task, model::TaskStep step) {
  using model::TaskKind;
  using model::TaskStep;
  if (task.result != model::TaskResult::kNone) return false;
  if (task.step == step) return task.wait == model::TaskWait::kNone;
  const TaskKind kind = task.kind;
  if (step == TaskStep::kRetire) {
    return task.step != TaskStep::kDelete &&
           (kind == TaskKind::kMove || kind == TaskKind::kDrop || kind == TaskKind::kRetire);
  }
  if (step == TaskStep::kMerge) {
    return kind == TaskKind::kRepair || kind == TaskKind::kCompare ||
           (kind == TaskKind::kDrop && task.step == TaskStep::kQueued);
  }
  return task.step < step && task.destination != NodeId();
}

double BytesReadIn(model::TaskStep step, const JobTransfers& transfers, std::size_t position) {
  const auto found = transfers.tasks.find(position);
  const bool is_there = found != transfers.tasks.end() && found->second.step == step;
  return is_there ? static_cast<double>(found->second.position) : 0;
}

double PercentWithReads(const model::ShardTask& task, const JobTransfers& transfers,
                        std::size_t position) {
  for (const ReadingStep& reading : kReadingSteps) {
    const bool is_copied =
        task.step == model::TaskStep::kCopy && task.wait != model::TaskWait::kNone;
    if (reading.step != task.step || is_copied || task.bytes == 0) continue;
    const double expected = reading.passes * static_cast<double>(task.bytes);
    return PercentOf(task) +
           reading.percent * std::min(BytesReadIn(task.step, transfers, position) / expected, 1.0);
  }
  return PercentOf(task);
}

/// The reads depend on the replicas and on their verdicts. So the tasks that have completed the
/// step correct the usual figure, each in proportion to its size.
double ExpectedReads(const ReadingStep& reading, double shard_bytes,
                     const JobTransfers& transfers) {
  const auto cost = transfers.costs.find(reading.step);
  const double usual = reading.passes * shard_bytes;
  if (cost == transfers.costs.end() || cost->second.shard_bytes == 0) return usual;
  return shard_bytes * (usual + static_cast<double>(cost->second.bytes_read)) /
         (shard_bytes + static_cast<double>(cost->second.shard_bytes));
}

/// The bytes that a job has yet to read.
struct ReadsLeft {
  double expected = 0;
  /// The size of the shards that are being read again, and the bytes that steps have read beyond
  /// the expected ones. Nothing shows when such a step will end.
  double unforeseen = 0;

  /// A few such steps do not spoil the estimate for a long job, and small shards spoil none.
  [[nodiscard]] bool is_known() const {
    constexpr double kNegligibleBytes = 16 << 20;
    return unforeseen <= std::max(expected / 4, kNegligibleBytes);
  }
};

ReadsLeft ReadsLeftOf(const model::ShardJob& job, const JobTransfers& transfers) {
  ReadsLeft left;
  job.ForEachUnfinished([&](std::size_t position, const model::ShardTask& task) {
    for (const ReadingStep& reading : kReadingSteps) {
      if (!HasReadsLeftIn(task, reading.step)) continue;
      const double rest = ExpectedReads(reading, static_cast<double>(task.bytes), transfers) -
                          BytesReadIn(reading.step, transfers, position);
      (rest < 0 ? left.unforeseen : left.expected) += std::abs(rest);
    }
    const auto running = transfers.tasks.find(position);
    if (running != transfers.tasks.end() && running->second.reads_again) {
      left.unforeseen += static_cast<double>(task.bytes);
    }
    return false;
  });
  return left;
}

/// The work that a job's unfinished tasks have done, in percent of a task and of a byte.
struct PartialWork {
  std::size_t running = 0;
  double tasks = 0;
  double bytes = 0;
};

PartialWork PartialWorkOf(const model::ShardJob& job, const JobTransfers& transfers) {
  PartialWork work;
  job.ForEachUnfinished([&](std::size_t position, const model::ShardTask& task) {
    if (task.step != model::TaskStep::kQueued) ++work.running;
    const double percent = PercentWithReads(task, transfers, position);
    work.tasks += percent;
    work.bytes += percent * static_cast<double>(task.bytes);
    return false;
  });
  return work;
}

}  // namespace

JobAdvance AdvanceOf(const model::ShardJob& job, const JobTransfers& transfers) {
  const model::JobProgress& progress = job.progress();
  if (progress.unfinished == 0) return {.running = 0, .percent = 100};
  const auto real = [](auto number) { return static_cast<double>(number); };
  const PartialWork partial = PartialWorkOf(job, transfers);
  const double tasks = 100 * real(progress.finished) + partial.tasks;
  const double bytes = 100 * real(progress.finished_bytes) + partial.bytes;
  // A task's time has a fixed part and a part that grows with its bytes, so average both measures.
  double percent = tasks / real(job.tasks.size());
  if (progress.bytes > 0) percent = (percent + bytes / real(progress.bytes)) / 2;
  return {partial.running, static_cast<std::uint64_t>(std::min(percent, 99.0))};
}

std::uint64_t BytesDone(const model::ShardJob& job) {
  std::uint64_t bytes = job.progress().finished_bytes;
  static_cast<void>(job.tasks.Scan(
      [](const model::JobProgress& part) { return part.failed + part.cancelled > 0; },
      [&bytes](std::size_t, const model::Ref<model::ShardTask>& task) {
        const bool is_undone =
            model::IsFailure(task->result) || task->result == model::TaskResult::kCancelled;
        if (task->step == model::TaskStep::kFinished && is_undone) bytes -= task->bytes;
        return false;
      }));
  return bytes;
}

// A task costs time by its size, and a fixed time for its waits, so both shares count equally.
std::optional<std::uint64_t> SecondsLeft(const model::ShardJob& job, WallTime now,
                                         const JobTransfers& transfers) {
  const model::JobProgress& progress = job.progress();
  const std::size_t succeeded = progress.finished - progress.failed - progress.cancelled;
  if (job.state != model::JobState::kRunning || succeeded == 0) return std::nullopt;
  if (!ReadsLeftOf(job, transfers).is_known()) return std::nullopt;
  const auto real = [](auto number) { return static_cast<double>(number); };
  const PartialWork partial = PartialWorkOf(job, transfers);
  const double bytes_done = real(BytesDone(job));
  const double all_bytes = bytes_done + real(progress.bytes - progress.finished_bytes);
  double done = (real(succeeded) + partial.tasks / 100) / real(succeeded + progress.unfinished);
  if (all_bytes > 0) done = (done + (bytes_done + partial.bytes / 100) / all_bytes) / 2;
  const std::chrono::duration<double> elapsed =
      std::chrono::nanoseconds(now.unix_nanos - job.started_at);
  return static_cast<std::uint64_t>(std::max(elapsed.count() * (1 - done) / done, 0.0));
}

std::optional<JobRate> EstimateTransfers(const model::ShardJob& job,
                                         const JobTransfers& transfers) {
  if (job.state != model::JobState::kRunning || !transfers.timer.has_rate()) return std::nullopt;
  const ReadsLeft left = ReadsLeftOf(job, transfers);
  const TransferEstimate estimate =
      EstimateTransfer(transfers.timer.bytes(), transfers.timer.time(), left.expected);
  return JobRate{estimate.bytes_per_second,
                 left.is_known() ? std::optional(estimate.time_left) : std::nullopt};
}

}  // namespace almanac::supervisor
