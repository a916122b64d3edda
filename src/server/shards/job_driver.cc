// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/job_driver.h"

#include <algorithm>
#include <iterator>
#include <variant>

#include "base/log.h"
#include "model/barrier_database.h"
#include "model/placement.h"
#include "server/shards/sweep.h"

namespace almanac::server {
namespace {

/// Tasks that do I/O at once. Jobs with their own grace have a caller waiting, and get more.
constexpr unsigned kJobWorkers = 6;
constexpr unsigned kUrgentJobWorkers = 9;
/// How many unfinished tasks of a job one tick considers. Tasks in progress are always among them,
/// because they were when they began.
constexpr std::size_t kTaskLookahead = 2048;
/// Per job and destination: one task that copies, and one that is ready to.
constexpr unsigned kFillingTasksMax = 2;
constexpr Duration kFirstTaskBackOff = std::chrono::milliseconds(200);
constexpr unsigned kTaskBackOffDoublingsMax = 4;
constexpr Duration kUpkeepPause = std::chrono::seconds(1);

bool HasBarrier(const model::Cluster& cluster) {
  return cluster.public_state().databases.ForEachUntil(
      [](model::Ordinal, const model::Database& database) { return model::IsBarrier(database); });
}

/// A join is completed even in a paused job, because until then queries lack points.
bool IsTaskPaused(const model::ShardJob& job, const model::ShardTask& task) {
  return job.state == model::JobState::kPaused && task.result == model::TaskResult::kNone &&
         task.step != model::TaskStep::kAdmit;
}

void LogFinishedTask(const model::ShardTask& task, const model::AdvanceTask& command) {
  log::Write(model::IsFailure(command.result) ? log::Level::kWarn : log::Level::kInfo,
             "Finished a shard task",
             {{"job", command.job.value()},
              {"shard", task.shard.value()},
              {"task", model::Name(task.kind)},
              {"result", model::Name(command.result)},
              {"detail", command.detail}});
}

}  // namespace

JobDriver::JobDriver(ShardsConfig config, const JobEnvironment& environment)
    : config_(std::move(config)),
      env_(environment),
      io_(environment),
      pool_("shard-job", kUrgentJobWorkers + 1, kUrgentJobWorkers + 1) {}

void JobDriver::Stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
    BeginTerm(std::nullopt);
  }
  pool_.Stop();
}

void JobDriver::Tick() {
  const std::lock_guard lock(mutex_);
  if (is_stopped_) return;
  if (const auto term = env_.store.leading_term(); term != term_) BeginTerm(term);
  if (!term_) return;
  const auto cluster = env_.store.cluster();
  if (cluster->feature_level() < model::FeatureLevel::kShardJobs) return;
  std::erase_if(runs_, [&](const auto& entry) {
    const model::ShardJob* job = model::FindJob(*cluster, entry.first.first);
    return job == nullptr || job->tasks.at(entry.first.second)->step == model::TaskStep::kFinished;
  });
  // The newest first, so that a long rebalance does not hold up a heal or a single move.
  const auto& jobs = model::JobsOf(*cluster).jobs;
  for (std::size_t i = jobs.size(); i > 0; --i) Schedule(*jobs[i - 1]);
  ScheduleUpkeep(*cluster);
}

void JobDriver::BeginTerm(std::optional<Term> term) {
  for (const auto& [key, run] : runs_) run->stop.request_stop();
  runs_.clear();
  term_ = term;
  leads_since_ = env_.clock.Now();
  may_have_barriers_ = true;
  sweep_at_ = leads_since_ + config_.sweep_interval;
}

void JobDriver::Schedule(const model::ShardJob& job) {
  auto in_progress = static_cast<std::uint64_t>(
      std::distance(runs_.lower_bound({job.id, 0}), runs_.lower_bound({job.id.Next(), 0})));
  std::set<ShardId> shards;
  std::map<NodeId, unsigned> filling;
  std::size_t considered = 0;
  job.ForEachUnfinished([&](std::size_t position, const model::ShardTask& task) {
    const bool is_first_of_shard = shards.insert(task.shard).second;
    const bool is_queued = task.step == model::TaskStep::kQueued;
    const bool fills = task.destination != NodeId() && task.step <= model::TaskStep::kCopy;
    auto run = runs_.find({job.id, position});
    const bool may_begin = job.state == model::JobState::kRunning && is_first_of_shard &&
                           in_progress < config_.concurrent_shards &&
                           (!fills || filling[task.destination] < kFillingTasksMax);
    if (run == runs_.end() && (!is_queued || may_begin)) {
      run = runs_.emplace(TaskKey(job.id, position), std::make_shared<TaskRun>()).first;
      ++in_progress;
      // The previous leader may not know yet that it was deposed, and data nodes still obey it.
      if (!is_queued) run->second->resumes_at = leads_since_ + GraceOf(job);
    }
    if (run != runs_.end()) {
      if (fills) ++filling[task.destination];
      Dispatch(job, position, run->second);
    }
    return ++considered == kTaskLookahead;
  });
}

void JobDriver::Dispatch(const model::ShardJob& job, std::size_t position,
                         const std::shared_ptr<TaskRun>& run) {
  const model::ShardTask& task = *job.tasks.at(position);
  const bool is_paused = IsTaskPaused(job, task);
  const bool is_undoing = task.result != model::TaskResult::kNone;
  if (is_paused || is_undoing != run->is_undoing) {
    run->stop.request_stop();
    run->is_interrupted = true;
    run->is_undoing = is_undoing;
  }
  if (run->is_working) return;
  if (std::exchange(run->is_interrupted, false)) {
    run->memory.seen.clear();
    run->due_at = Instant();
    run->stop = std::stop_source();
  }
  const Instant now = env_.clock.Now();
  const bool receives = task.step == model::TaskStep::kCopy && !is_undoing;
  if (is_paused) {
    run->activity = "paused";
  } else if (now < run->resumes_at) {
    run->activity = "waiting one move-grace after a change of leader";
  } else if (now < run->due_at) {
    return;
  } else if (receives && receivers_.contains(task.destination)) {
    run->activity = "waiting for another copy to the same destination";
  } else if (working_ >= (job.grace > 0 ? kUrgentJobWorkers : kJobWorkers)) {
    run->activity = "waiting for a free worker";
  } else if (pool_.Submit([this, key = TaskKey(job.id, position), run,
                           stop = run->stop.get_token()] { Work(key, *run, stop); })) {
    run->is_working = true;
    ++working_;
    if (receives) run->receiver = *receivers_.insert(task.destination).first;
  }
}

void JobDriver::ReleaseReceiver(TaskRun& run) {
  receivers_.erase(std::exchange(run.receiver, NodeId()));
}

void JobDriver::Work(const TaskKey& key, TaskRun& run, const std::stop_token& stop) {
  std::optional<Duration> wait;
  while (!wait && !stop.stop_requested()) {
    const auto cluster = env_.store.cluster();
    const model::ShardJob* job = model::FindJob(*cluster, key.first);
    if (job == nullptr) break;
    const TaskInCluster at{*cluster, *job, key.second};
    const model::ShardTask& task = at.task();
    if (task.step == model::TaskStep::kFinished || IsTaskPaused(*job, task)) break;
    {
      const std::lock_guard lock(mutex_);
      if (task.step != model::TaskStep::kCopy) {
        ReleaseReceiver(run);
      } else if (run.receiver == NodeId() && task.result == model::TaskResult::kNone) {
        break;  // Dispatch reserves the destination.
      }
    }
    if (std::exchange(run.step, task.step) != task.step) {
      run.memory.written = 0;
      run.memory.rejections = 0;
      run.retries = 0;
      if (task.step != model::TaskStep::kDelete) run.memory.seen.clear();
    }
    wait = Act(at, run, stop);
  }
  {
    const std::lock_guard lock(mutex_);
    ReleaseReceiver(run);
    run.due_at = env_.clock.Now() + wait.value_or(Duration::zero());
    run.is_working = false;
    --working_;
  }
  Tick();
}

std::optional<Duration> JobDriver::Act(const TaskInCluster& at, TaskRun& run,
                                       const std::stop_token& stop) {
  StepMemory& memory = run.memory;
  const TaskAction action = NextAction(at.cluster, at.job, at.position, memory);
  if (const auto* operation = std::get_if<ShardOperation>(&action)) {
    SetActivity(run, DescribeOperation(at.cluster, *operation));
    const ShardObservation& seen = memory.seen.emplace_back(io_.Perform(at, *operation, stop));
    memory.written += seen.merge.written;
    if (operation->kind == ShardOperation::Kind::kCopy &&
        seen.verdict == ShardObservation::Verdict::kRejected) {
      ++memory.rejections;
    }
    if (operation->kind == ShardOperation::Kind::kGrace) return GraceOf(at.job);
    return std::nullopt;
  }
  if (const auto* retry = std::get_if<TaskRetry>(&action)) {
    const bool keeps = retry->scope == TaskRetry::Scope::kLastOperation;
    memory.seen.resize(keeps ? memory.seen.size() - 1 : 0);
    if (retry->reason.empty()) return std::nullopt;
    return BackOff(run, retry->reason);
  }
  const auto& advance = std::get<model::AdvanceTask>(action);
  // Only an operator's command reads a shard again that has crashed a node.
  if (advance.from == model::TaskStep::kQueued && at.job.kind != model::JobKind::kSweep &&
      at.job.kind != model::JobKind::kHeal) {
    env_.data_path.ForgetCrashes(at.task().shard);
  }
  if (const auto advanced = env_.store.Execute(advance); !advanced) {
    memory.seen.clear();
    return BackOff(run, "cannot record the step: " + advanced.error().message);
  }
  if (advance.to == model::TaskStep::kFinished) LogFinishedTask(at.task(), advance);
  return std::nullopt;
}

Duration JobDriver::BackOff(TaskRun& run, std::string reason) {
  SetActivity(run, std::move(reason));
  return kFirstTaskBackOff * (1U << std::min(run.retries++, kTaskBackOffDoublingsMax));
}

void JobDriver::SetActivity(TaskRun& run, std::string activity) {
  const std::lock_guard lock(mutex_);
  run.activity = std::move(activity);
}

void JobDriver::ScheduleUpkeep(const model::Cluster& cluster) {
  const Instant now = env_.clock.Now();
  if (is_in_upkeep_ || now < upkeep_at_) return;
  const bool sweeps = config_.sweep_interval > Duration::zero() && now >= sweep_at_;
  if (sweeps) sweep_at_ = now + config_.sweep_interval;
  may_have_barriers_ = (may_have_barriers_ || sweeps) && HasBarrier(cluster);
  const bool sets_zone = model::PlacementOf(cluster).zone_label != config_.zone_label;
  if (!sweeps && !may_have_barriers_ && !sets_zone) return;
  is_in_upkeep_ = pool_.Submit([this, sweeps, sets_zone, drops = may_have_barriers_] {
    // A later tick finds what has failed.
    if (sets_zone) static_cast<void>(env_.store.Execute(model::SetZoneLabel{config_.zone_label}));
    if (drops) static_cast<void>(io_.DropLeftoverBarriers());
    if (sweeps) Sweep();
    const std::lock_guard lock(mutex_);
    is_in_upkeep_ = false;
    upkeep_at_ = env_.clock.Now() + kUpkeepPause;
  });
}

void JobDriver::Sweep() {
  const auto before = env_.store.cluster();
  ShardListings listings;
  for (const model::Node& node : before->public_state().data_nodes->nodes) {
    auto listing = env_.rpc.ListShards(node.tcp_address);
    // No copy can be retired while a node is down, because that node may hold a queue for it.
    if (!listing) return;
    listings.emplace(node.id, std::move(*listing));
  }
  // A job that ended during the listing has already deleted the copies that were listed.
  const auto cluster = env_.store.cluster();
  const auto was_busy = model::BusyShards(model::JobsOf(*before));
  SweepPlan plan = PlanSweep(*cluster, listings);
  std::erase_if(plan.job.tasks,
                [&](const model::ShardTask& task) { return was_busy.contains(task.shard); });
  if (plan.unknown_copies > 0) {
    log::Warn("Data nodes hold shards that the metadata does not list; they are kept",
              {{"copies", std::uint64_t{plan.unknown_copies}}});
  }
  if (plan.job.tasks.empty()) return;
  if (const auto started = env_.store.Execute(plan.job); !started) {
    log::Warn("Failed to start the sweep; will retry", {{"error", started.error().message}});
  }
}

std::map<std::size_t, std::string> JobDriver::Activity(model::JobId id) const {
  const std::lock_guard lock(mutex_);
  std::map<std::size_t, std::string> activity;
  for (auto run = runs_.lower_bound({id, 0}); run != runs_.end() && run->first.first == id; ++run) {
    activity.emplace(run->first.second, run->second->activity);
  }
  return activity;
}

Duration JobDriver::GraceOf(const model::ShardJob& job) const {
  return job.grace > 0 ? Duration(job.grace) : config_.move_grace;
}

}  // namespace almanac::server
