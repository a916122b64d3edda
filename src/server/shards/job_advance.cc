// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/job_advance.h"

#include <algorithm>
#include <chrono>

namespace almanac::server {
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

/// The work that a job's unfinished tasks have done, in percent of a task and of a byte.
struct PartialWork {
  std::size_t running = 0;
  double tasks = 0;
  double bytes = 0;
};

PartialWork PartialWorkOf(const model::ShardJob& job) {
  PartialWork work;
  job.ForEachUnfinished([&work](std::size_t, const model::ShardTask& task) {
    if (task.step != model::TaskStep::kQueued) ++work.running;
    work.tasks += PercentOf(task);
    work.bytes += PercentOf(task) * static_cast<double>(task.bytes);
    return false;
  });
  return work;
}

}  // namespace

JobAdvance AdvanceOf(const model::ShardJob& job) {
  const model::JobProgress& progress = job.progress();
  if (progress.unfinished == 0) return {.running = 0, .percent = 100};
  const auto real = [](auto number) { return static_cast<double>(number); };
  const PartialWork partial = PartialWorkOf(job);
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
std::optional<std::uint64_t> SecondsLeft(const model::ShardJob& job, WallTime now) {
  const model::JobProgress& progress = job.progress();
  const std::size_t succeeded = progress.finished - progress.failed - progress.cancelled;
  if (job.state != model::JobState::kRunning || succeeded == 0) return std::nullopt;
  const auto real = [](auto number) { return static_cast<double>(number); };
  const PartialWork partial = PartialWorkOf(job);
  const double bytes_done = real(BytesDone(job));
  const double all_bytes = bytes_done + real(progress.bytes - progress.finished_bytes);
  double done = (real(succeeded) + partial.tasks / 100) / real(succeeded + progress.unfinished);
  if (all_bytes > 0) done = (done + (bytes_done + partial.bytes / 100) / all_bytes) / 2;
  const std::chrono::duration<double> elapsed =
      std::chrono::nanoseconds(now.unix_nanos - job.started_at);
  return static_cast<std::uint64_t>(std::max(elapsed.count() * (1 - done) / done, 0.0));
}

}  // namespace almanac::server
