// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of the driver that keeps the counts of job_transfers.h.
#include <algorithm>

#include "server/shards/job_driver.h"

namespace almanac::server {

JobTransfers JobDriver::Transfers(model::JobId id) const {
  const std::lock_guard lock(mutex_);
  const auto found = transfers_.find(id);
  if (found == transfers_.end()) return {};
  JobTransfers transfers = found->second;
  const auto end = active_tasks_.lower_bound({id.Next(), 0});
  for (auto entry = active_tasks_.lower_bound({id, 0}); entry != end; ++entry) {
    const ActiveTask& active = *entry->second;
    const std::uint64_t read = active.progress.bytes_read;
    transfers.bytes_read += read;
    transfers.new_bytes += active.step_bytes.CountNew(read);
    transfers.tasks[entry->first.second] = {
        active.metered_step, active.step_bytes.position() + read, active.progress.bytes_uploaded};
  }
  return transfers;
}

void JobDriver::SampleTransfers(model::JobId id) {
  JobTransfers& transfers = transfers_[id];
  std::uint64_t total = transfers.bytes_read;
  std::uint64_t new_bytes = transfers.new_bytes;
  const auto end = active_tasks_.lower_bound({id.Next(), 0});
  for (auto entry = active_tasks_.lower_bound({id, 0}); entry != end; ++entry) {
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
  measurements_.bytes_read += read;
  measurements_.bytes_uploaded += uploaded;
  measurements_.values_written += active.progress.values_written.exchange(0);
  JobTransfers& transfers = transfers_[at.job.id];
  transfers.bytes_read += read;
  transfers.new_bytes += active.step_bytes.CountNew(read);
  active.step_bytes.Add(read);
  if (uploaded > 0 && active.memory.has_upload) active.step_bytes.KeepUpload(read);
}

void JobDriver::MeterStep(const TaskInCluster& at, ActiveTask& active) {
  if (at.task().result == model::TaskResult::kNone ||
      at.task().result == model::TaskResult::kDone) {
    JobTransfers::StepCost& cost = transfers_[at.job.id].costs[active.metered_step];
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
  return std::ranges::any_of(active_tasks_, [&](const auto& entry) {
    const ActiveTask& other = *entry.second;
    if (other.metered_step != model::TaskStep::kCatchUp ||
        other.step_bytes.CountNew(other.progress.bytes_read) == 0) {
      return false;
    }
    const model::ShardJob* job = model::FindJob(at.cluster, entry.first.first);
    return job != nullptr && job->tasks.at(entry.first.second)->destination == node;
  });
}

}  // namespace almanac::server
