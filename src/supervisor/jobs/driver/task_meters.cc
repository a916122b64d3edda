// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of the driver that keeps the counts of job_transfers.h.
#include <algorithm>

#include "supervisor/jobs/driver/job_driver.h"

namespace almanac::supervisor {
namespace {

/// In a shorter round, the fixed costs hide the rate.
constexpr std::chrono::seconds kMeteredRoundMin{5};

}  // namespace

JobTransfers JobDriver::Transfers(model::JobId id) const {
  const std::lock_guard lock(mutex_);
  if (!term_) return {};
  const auto found = term_->transfers.find(id);
  if (found == term_->transfers.end()) return {};
  JobTransfers transfers = found->second;
  const Instant now = env_.clock.Now();
  bool is_any_working = false;
  const auto end = term_->tasks.lower_bound({id.Next(), 0});
  for (auto entry = term_->tasks.lower_bound({id, 0}); entry != end; ++entry) {
    const ActiveTask& active = *entry->second;
    const std::uint64_t read = active.progress.bytes_read;
    transfers.bytes_read += read;
    transfers.new_bytes += active.step_bytes.CountNew(read);
    transfers.tasks[entry->first.second] = {active.metered_step,
                                            active.step_bytes.position() + read,
                                            active.progress.bytes_uploaded, active.ReadsAgain()};
    transfers.values_merged += active.progress.values_written;
    const Duration left = active.timed_wait_ends - now;
    if (left <= Duration::zero()) {
      is_any_working = is_any_working || active.is_working;
    } else if (!transfers.wait || left < transfers.wait->left) {
      transfers.wait = TimedWait{active.timed_wait, left};
    }
  }
  if (is_any_working) transfers.wait.reset();
  return transfers;
}

void JobDriver::SampleTransfers(model::JobId id) {
  JobTransfers& transfers = term_->transfers[id];
  std::uint64_t total = transfers.bytes_read;
  std::uint64_t new_bytes = transfers.new_bytes;
  const auto end = term_->tasks.lower_bound({id.Next(), 0});
  for (auto entry = term_->tasks.lower_bound({id, 0}); entry != end; ++entry) {
    const std::uint64_t read = entry->second->progress.bytes_read;
    total += read;
    new_bytes += entry->second->step_bytes.CountNew(read);
  }
  if (new_bytes > transfers.sampled_new_bytes) transfers.advanced_at = env_.clock.WallNow();
  transfers.sampled_new_bytes = new_bytes;
  transfers.timer.Sample(total, env_.clock.Now());
}

void JobDriver::MeterOperation(const TaskInCluster& at, ActiveTask& active) {
  const std::uint64_t read = active.progress.bytes_read.exchange(0);
  const std::uint64_t uploaded = active.progress.bytes_uploaded.exchange(0);
  const std::uint64_t written = active.progress.values_written.exchange(0);
  measurements_.bytes_read += read;
  measurements_.bytes_uploaded += uploaded;
  measurements_.values_written += written;
  JobTransfers& transfers = active.term.transfers[at.job.id];
  transfers.values_merged += written;
  transfers.bytes_read += read;
  transfers.new_bytes += active.step_bytes.CountNew(read);
  active.step_bytes.Add(read);
  if (uploaded > 0 && active.memory.has_upload) active.step_bytes.KeepUpload(read);
}

std::uint64_t JobDriver::CountWrittenValues(const TermState& term) const {
  std::uint64_t written = measurements_.values_written;
  for (const auto& entry : term.tasks) written += entry.second->progress.values_written;
  return written;
}

// All tasks share merge-write-rate. A round at that limit stays somewhat below it, because it also
// scans the copies.
void JobDriver::MeterRound(ActiveTask& active, const ShardObservation& round,
                           std::uint64_t written_by_all) const {
  active.slow_merge.reset();
  if (round.took < kMeteredRoundMin || round.merge.written == 0) return;
  const auto seconds = static_cast<std::uint64_t>(round.took / std::chrono::seconds(1));
  if (config_.merge_write_rate == 0 || written_by_all / seconds < config_.merge_write_rate / 2) {
    active.slow_merge = std::pair(round.operation.target, round.merge.written / seconds);
  }
}

std::map<NodeId, std::uint64_t> JobDriver::SlowMerges() const {
  const std::lock_guard lock(mutex_);
  std::map<NodeId, std::uint64_t> rates;
  if (!term_) return rates;
  for (const auto& entry : term_->tasks) {
    const ActiveTask& active = *entry.second;
    if (active.slow_merge && active.metered_step <= model::TaskStep::kCatchUp) {
      rates.insert(*active.slow_merge);
    }
  }
  return rates;
}

void JobDriver::MeterStep(const TaskInCluster& at, ActiveTask& active) {
  if (at.task().result == model::TaskResult::kNone ||
      at.task().result == model::TaskResult::kDone) {
    JobTransfers::StepCost& cost = active.term.transfers[at.job.id].costs[active.metered_step];
    cost.shard_bytes += at.task().bytes;
    cost.bytes_read += active.step_bytes.position();
  }
  active.step_bytes = {};
  active.metered_step = at.task().step;
}

bool JobDriver::ExcuseFailure(const TaskInCluster& at, ActiveTask& active, WaitCause cause) {
  const model::ShardTask& task = at.task();
  const std::lock_guard lock(mutex_);
  const bool has_advanced = active.step_bytes.FailAttempt(task.bytes);
  if (task.result != model::TaskResult::kNone) return false;
  if (cause == WaitCause::kNode) return has_advanced;
  if (cause != WaitCause::kWindow || at.job.kind == model::JobKind::kSweep) return false;
  // A shard that catches up on a node delays the deletions there, for as long as its merges take.
  const NodeId node = task.step <= model::TaskStep::kCopy ? task.destination : task.source;
  return std::ranges::any_of(active.term.tasks, [&](const auto& entry) {
    const ActiveTask& other = *entry.second;
    if (other.metered_step != model::TaskStep::kCatchUp ||
        other.step_bytes.CountNew(other.progress.bytes_read) == 0) {
      return false;
    }
    const model::ShardJob* job = model::FindJob(at.cluster, entry.first.first);
    return job != nullptr && job->tasks.at(entry.first.second)->destination == node;
  });
}

}  // namespace almanac::supervisor
