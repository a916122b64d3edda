// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Routes that show and control shard jobs: /jobs, /jobs/pause, /jobs/resume, /jobs/cancel,
// /copy-shard-status, /kill-copy-shard, /entropy/kill-repair.
#include <functional>
#include <optional>
#include <ranges>
#include <utility>

#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "server/api/shards/jobs_json.h"
#include "server/health/repairs.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/census.h"
#include "supervisor/jobs/driver/job_driver.h"
#include "supervisor/orders/self_healer.h"

namespace almanac::server::routes {
namespace {

constexpr std::size_t kListedRepairsMax = 20;

void AnswerJob(const CallPtr& call, model::JobId id, const TaskPage& page) {
  const ApiContext& context = call->context();
  const auto cluster = context.store.view()->cluster;
  const model::ShardJob* job = model::FindJob(*cluster, id);
  if (job == nullptr) {
    const bool is_past = id != model::JobId() && id <= model::JobsOf(*cluster).last_id;
    return call->Fail(404, "job " + std::to_string(id.value()) +
                               (is_past ? " has left the history" : " does not exist"));
  }
  const supervisor::JobDriver& driver = context.jobs.starter.driver();
  const TaskActivity activity = driver.Activity(id);
  boost::json::object out =
      JobJson(*job, activity, driver.Transfers(id), driver.IsBlocked(id), context.clock.WallNow());
  AddTasksJson(*cluster, *job, activity, page, &out);
  call->Json(boost::json::serialize(out));
}

void AnswerJobList(const CallPtr& call) {
  const ApiContext& context = call->context();
  const auto cluster = context.store.view()->cluster;
  const supervisor::JobDriver& driver = context.jobs.starter.driver();
  boost::json::array jobs;
  for (const auto& job : std::views::reverse(model::JobsOf(*cluster).jobs)) {
    jobs.push_back(JobJson(*job, driver.Activity(job->id), driver.Transfers(job->id),
                           driver.IsBlocked(job->id), context.clock.WallNow()));
  }
  using supervisor::gaps::FillMeters;
  const auto term = context.data.terms.current();
  const std::vector<Repair> all =
      ListRepairs(*context.data.census.report(), *cluster, context.clock.WallNow(),
                  term ? term->Keep<FillMeters>()->Read() : FillMeters::Readings());
  boost::json::array repairs;
  for (const Repair& repair : all | std::views::take(kListedRepairsMax)) {
    repairs.push_back(boost::json::object{{"kind", repair.is_fill ? "fill" : "recomputation"},
                                          {"state", Name(repair.state)},
                                          {"database", repair.database},
                                          {"subject", repair.subject},
                                          {"detail", repair.detail}});
  }
  call->Json(
      boost::json::serialize(boost::json::object{{"jobs", std::move(jobs)},
                                                 {"repairs", std::move(repairs)},
                                                 {"repair-count", all.size()},
                                                 {"self-healing", context.jobs.healer.status()}}));
}

/// Blocks. Returns false after it has answered the call with the error.
bool ExecuteJobCommand(const CallPtr& call, const model::Command& command) {
  const ApiContext& context = call->context();
  const auto done = store::ExecuteAndWait(context.store, context.clock, command, call->origin());
  if (!done) FailJobRequest(call, done.error());
  context.jobs.starter.driver().Tick();
  return done.has_value();
}

void ChangeJobState(const CallPtr& call, model::JobState state) {
  JobParameters parameters(call);
  const model::JobId id(parameters.Number("id"));
  const bool is_dry_run = parameters.Flag("dry-run");
  if (!parameters.Accept()) return;
  OnDataWorker(call, [call, id, state, is_dry_run] {
    const auto cluster = call->context().store.view()->cluster;
    const model::ShardJob* job = model::FindJob(*cluster, id);
    // A job that already has the state is no error, because the request may be a retry.
    const bool is_settled =
        job == nullptr || job->state == state ||
        (job->state == model::JobState::kCancelled && state == model::JobState::kCancelling);
    if (!is_settled && job->state >= model::JobState::kCancelling) {
      return call->Fail(409, "job " + std::to_string(id.value()) + " is already in the state " +
                                 std::string(model::Name(job->state)));
    }
    if (is_settled || is_dry_run || ExecuteJobCommand(call, model::SetJobState{id, state})) {
      AnswerJob(call, id, {});
    }
  });
}

using TaskTest = std::function<bool(const model::ShardTask&)>;

std::optional<model::CancelTask> FindUnfinished(const model::Cluster& cluster,
                                                const TaskTest& matches) {
  std::optional<model::CancelTask> found;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (found) break;
    job->ForEachUnfinished([&](std::size_t position, const model::ShardTask& task) {
      if (matches(task)) found = model::CancelTask{job->id, position};
      return found.has_value();
    });
  }
  return found;
}

/// Answers with the job, and with that task as its only one.
void KillTask(const CallPtr& call, JobParameters* parameters, TaskTest matches,
              std::string not_found) {
  const bool is_dry_run = parameters->Flag("dry-run");
  if (!parameters->Accept()) return;
  OnDataWorker(call, [call, is_dry_run, test = std::move(matches), text = std::move(not_found)] {
    const auto task = FindUnfinished(*call->context().store.view()->cluster, test);
    if (!task) return call->Fail(404, text);
    if (is_dry_run || ExecuteJobCommand(call, *task)) {
      AnswerJob(call, task->job, {TaskPage::Filter::kAll, task->task, 1});
    }
  });
}

}  // namespace

void ShowJobs(const CallPtr& call) {
  JobParameters parameters(call);
  const bool is_list = !parameters.Has("id");
  const model::JobId id(is_list ? 0 : parameters.Number("id"));
  TaskPage page;
  page.offset = parameters.Has("offset") ? parameters.Number("offset") : 0;
  page.limit = parameters.Limit();
  if (const std::string filter = call->Parameter("tasks"); filter == "running") {
    page.filter = TaskPage::Filter::kRunning;
  } else if (filter == "notable") {
    page.filter = TaskPage::Filter::kNotable;
  } else if (!filter.empty() && filter != "all") {
    parameters.Reject("'tasks' must be all, running or notable");
  }
  if (!parameters.Accept()) return;
  OnBulkWorker(call, [call, is_list, id, page] {
    if (is_list) return AnswerJobList(call);
    AnswerJob(call, id, page);
  });
}

void PauseJob(const CallPtr& call) { ChangeJobState(call, model::JobState::kPaused); }
void ResumeJob(const CallPtr& call) { ChangeJobState(call, model::JobState::kRunning); }
void CancelJob(const CallPtr& call) { ChangeJobState(call, model::JobState::kCancelling); }

void ShowCopies(const CallPtr& call) {
  if (!JobParameters(call).Accept()) return;
  OnBulkWorker(call, [call] {
    const ApiContext& context = call->context();
    call->Json(boost::json::serialize(CopiesJson(
        *context.store.view()->cluster, *context.data.census.report(),
        std::bind_front(&supervisor::JobDriver::Transfers, &context.jobs.starter.driver()))));
  });
}

void KillCopy(const CallPtr& call) {
  JobParameters parameters(call);
  const NodeId source = parameters.Node("src");
  const NodeId destination = parameters.Node("dest");
  const ShardId shard = parameters.Shard();
  const auto matches = [=](const model::ShardTask& task) {
    return task.shard == shard && task.source == source && task.destination == destination;
  };
  KillTask(call, &parameters, matches,
           "shard " + std::to_string(shard.value()) +
               " is not being copied between these nodes; see `copy-shard-status`");
}

void KillRepair(const CallPtr& call) {
  JobParameters parameters(call);
  const ShardId shard = parameters.Shard();
  const auto matches = [shard](const model::ShardTask& task) {
    return task.shard == shard && model::StoredKind(task.kind) == model::TaskKind::kRepair;
  };
  KillTask(call, &parameters, matches,
           "shard " + std::to_string(shard.value()) + " is not being repaired; see `jobs`");
}

}  // namespace almanac::server::routes
