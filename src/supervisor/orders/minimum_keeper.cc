// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/minimum_keeper.h"

#include <algorithm>
#include <chrono>

#include "base/log.h"
#include "model/placement/homes.h"
#include "store/store.h"

namespace almanac::supervisor {
namespace {

/// The pause between attempts doubles, because a job that fails may have copied much.
constexpr Duration kFirstMinimumPause = std::chrono::seconds(1);
constexpr Duration kMinimumPauseMax = std::chrono::minutes(10);
/// Only an operator can end a refusal, and needs the shard to be idle for that.
constexpr Duration kPauseAfterRefusal = std::chrono::minutes(1);

/// A removal disowns its node's copies, and must not get them back.
bool IsRemovalRunning(const model::Cluster& cluster) {
  return std::ranges::any_of(model::JobsOf(cluster).jobs, [](const auto& job) {
    return job->kind == model::JobKind::kRemove && !model::HasEnded(job->state);
  });
}

bool HasRefusedTask(const model::ShardJob& job) {
  bool is_refused = false;
  job.tasks.ForEach(
      [&](const auto& task) { is_refused |= task->result == model::TaskResult::kRefused; });
  return is_refused;
}

}  // namespace

// The only other job of this kind is that of `copy-shard`.
const model::ShardJob* FindMinimumJob(const model::Cluster& cluster) {
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (job->kind == model::JobKind::kCopy && job->description.starts_with("automatic") &&
        !model::HasEnded(job->state)) {
      return job.get();
    }
  }
  return nullptr;
}

void MinimumKeeper::Tick() {
  const auto cluster = store_.view()->cluster;
  const std::uint64_t raises = model::RulesOf(*cluster).unsettled_raises;
  std::unique_lock lock(mutex_);
  if (is_planning_) return;
  if (std::exchange(raises_, raises) != raises) {
    job_ = model::JobId();
    pause_ = Duration::zero();
    next_attempt_ = Instant::min();
  }
  if (raises == 0 || !leads_()) return;
  if (const model::ShardJob* running = FindMinimumJob(*cluster)) {
    job_ = running->id;
    next_attempt_ = clock_.Now() + pause_;
    return;
  }
  const model::ShardJob* last = model::FindJob(*cluster, job_);
  // An operator who has cancelled the job does not want it again.
  const bool is_declined = last != nullptr && last->state == model::JobState::kCancelled;
  if (last != nullptr && last->state == model::JobState::kFailed && HasRefusedTask(*last)) {
    const model::ShardJob& newest = *model::JobsOf(*cluster).jobs.back();
    if (&newest != last && newest.state == model::JobState::kDone) {
      job_ = model::JobId();  // That job may have removed the cause, as `strays merge` does.
      next_attempt_ = Instant::min();
    } else if (pause_ < kPauseAfterRefusal) {
      pause_ = kPauseAfterRefusal;
      next_attempt_ = clock_.Now() + pause_;
    }
  }
  if (clock_.Now() < next_attempt_ || IsRemovalRunning(*cluster)) return;
  pause_ = std::clamp(pause_ * 2, kFirstMinimumPause, kMinimumPauseMax);
  next_attempt_ = clock_.Now() + pause_;
  is_planning_ = !is_declined;
  lock.unlock();
  if (is_declined) return Settle(raises);
  starter_.Submit({.kind = OrderKind::kMinimum, .is_automatic = true},
                  [this, raises](const Result<PlannedJob>& planned) { Record(planned, raises); });
}

void MinimumKeeper::Record(const Result<PlannedJob>& planned, std::uint64_t raises) {
  if (!planned || !planned->plan.refusals.empty()) {
    log::Info(
        "Some shards cannot get their minimum of replicas yet",
        {{"reason", planned ? planned->plan.refusals.front().reason : planned.error().message}});
  } else if (!planned->job) {
    Settle(raises);
  }
  const std::lock_guard lock(mutex_);
  if (planned && planned->job && raises == raises_) job_ = *planned->job;  // It can end unseen.
  is_planning_ = false;
}

// If this fails, the next attempt repeats it.
void MinimumKeeper::Settle(std::uint64_t raises) {
  store_.ExecuteOwn(model::SettleReplicas{raises}, [](const Result<store::Executed>&) {});
}

}  // namespace almanac::supervisor
