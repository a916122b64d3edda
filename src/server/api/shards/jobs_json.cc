// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards/jobs_json.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/go/go_time.h"
#include "model/jobs/move_tasks.h"
#include "model/lookups.h"
#include "supervisor/jobs/driver/job_advance.h"
#include "supervisor/jobs/driver/task_gates.h"

namespace almanac::server {
namespace {

using model::TaskResult;
using model::TaskStep;

constexpr std::int64_t kNanosPerSecond = 1'000'000'000;

std::string WholeSeconds(std::int64_t unix_nanos) {
  return FormatGoTime(WallTime{unix_nanos / kNanosPerSecond * kNanosPerSecond});
}

std::string NodeAddress(const model::Cluster& cluster, NodeId id) {
  if (id == NodeId()) return "";
  const model::Node* found = model::FindDataNode(cluster.public_state(), id);
  return found != nullptr ? found->tcp_address : "node " + std::to_string(id.value());
}

std::string_view ActionName(const model::ShardTask& task) {
  if (task.kind != model::TaskKind::kAdd) return model::Name(task.kind);
  return task.replaced == NodeId() ? "copy" : "replace";
}

boost::json::object MoveJson(const model::Cluster& cluster, const model::ShardTask& task) {
  const model::ShardView shard = model::FindShard(cluster, task.shard);
  return {{"action", ActionName(task)},
          {"shard", task.shard.value()},
          {"database", shard ? shard.database->name : ""},
          {"policy", shard ? shard.policy->name : ""},
          {"src", NodeAddress(cluster, task.source)},
          {"dest", NodeAddress(cluster, task.destination)},
          {"replaces", NodeAddress(cluster, task.replaced)},
          {"bytes", task.bytes},
          {"reason", task.reason}};
}

std::string_view TaskStateName(const model::ShardTask& task) {
  if (task.step == TaskStep::kQueued) return "queued";
  if (task.step != TaskStep::kFinished) return "running";
  if (task.result == TaskResult::kCancelled) return "cancelled";
  return model::IsFailure(task.result) ? "failed" : "done";
}

boost::json::object TaskJson(const model::Cluster& cluster, std::size_t position,
                             const model::ShardTask& task, const TaskActivity& activity) {
  boost::json::object out = MoveJson(cluster, task);
  const auto active = activity.find(position);
  out["position"] = position;
  out["state"] = TaskStateName(task);
  out["step"] = model::Name(task.step);
  out["result"] = task.result == TaskResult::kNone ? "" : model::Name(task.result);
  out["detail"] =
      active != activity.end() && task.step != TaskStep::kFinished ? active->second : task.detail;
  out["missing-values"] = task.missing_values;
  out["differing-values"] = task.differing_values;
  out["joining"] = task.is_behind && model::HasJoined(task);
  if (const model::ShardView shard = model::FindShard(cluster, task.shard)) {
    boost::json::array owners;
    for (const model::ShardOwner& owner : shard.owners->list()) {
      owners.emplace_back(NodeAddress(cluster, owner.node_id));
    }
    out["owners"] = std::move(owners);
    const WallTime end{shard.group->end_time};
    out["start"] = FormatGoTime(WallTime{shard.group->start_time});
    out["end"] = FormatGoTime(end);
    if (shard.policy->duration != 0)
      out["expires"] = FormatGoTimeAfter(end, shard.policy->duration);
  }
  return out;
}

bool Passes(TaskPage::Filter filter, const model::ShardTask& task) {
  if (filter == TaskPage::Filter::kAll) return true;
  if (filter == TaskPage::Filter::kRunning) return TaskStateName(task) == "running";
  const bool has_counts = model::StoredKind(task.kind) == model::TaskKind::kRepair &&
                          task.missing_values + task.differing_values > 0;
  const bool is_plain = task.result == TaskResult::kShardGone ||
                        task.result == TaskResult::kCancelled ||
                        (task.result == TaskResult::kDone && !has_counts);
  return task.step == TaskStep::kFinished && !is_plain;
}

/// A job of `strays merge` or `strays delete`.
bool ClearsStrays(const model::ShardJob& job) {
  if (job.tasks.empty()) return false;
  const model::TaskKind kind = job.tasks.at(0)->kind;
  return kind == model::TaskKind::kErase ||
         (kind == model::TaskKind::kRetire && job.kind == model::JobKind::kRepair);
}

std::string WaitingText(const model::ShardJob& job, const TaskActivity& activity) {
  if (model::HasEnded(job.state)) return "";
  if (job.state == model::JobState::kPaused) return "paused";
  // A task that waits for other tasks does not show the cause.
  for (const bool is_at_gate : {false, true}) {
    for (const auto& [position, text] : activity) {
      if (text.empty() || position >= job.tasks.size()) continue;
      const model::ShardTask& task = *job.tasks.at(position);
      if (supervisor::IsAtGate(task) == is_at_gate)
        return "shard " + std::to_string(task.shard.value()) + ": " + text;
    }
  }
  return "";
}

boost::json::array UsageJson(const supervisor::PlannedJob& planned) {
  boost::json::array out;
  for (std::size_t i = 0; i < planned.nodes.size(); ++i) {
    const supervisor::placement::Node& node = planned.nodes[i];
    const char* state_if_up = node.is_draining() ? "draining" : node.is_full() ? "full" : "up";
    out.push_back(boost::json::object{
        {"id", node.id.value()},
        {"tcpAddr", node.address},
        {"state", node.is_up() ? state_if_up : "down"},
        {"zone", node.zone},
        {"shards", planned.plan.before[i].shards},
        {"bytes", std::max<std::int64_t>(planned.plan.before[i].bytes, 0)},
        {"shards-after", planned.plan.after[i].shards},
        {"bytes-after", std::max<std::int64_t>(planned.plan.after[i].bytes, 0)}});
  }
  return out;
}

}  // namespace

boost::json::object PlanJson(const supervisor::ShardOrder& order,
                             const supervisor::PlannedJob& planned, std::size_t limit) {
  boost::json::array moves;
  std::uint64_t bytes = 0;
  for (const model::ShardTask& task : planned.tasks) {
    bytes += task.bytes;
    if (moves.size() < limit) moves.push_back(MoveJson(*planned.cluster, task));
  }
  boost::json::array refusals;
  for (const supervisor::placement::Refusal& refusal : planned.plan.refusals) {
    if (refusals.size() == limit) break;
    refusals.push_back(
        boost::json::object{{"shard", refusal.shard.value()}, {"reason", refusal.reason}});
  }
  boost::json::object out = {{"kind", model::Name(supervisor::JobKindOf(order.kind))},
                             {"dry-run", order.is_dry_run},
                             {"job", nullptr},
                             {"started-earlier", planned.was_started_earlier},
                             {"move-count", planned.tasks.size()},
                             {"bytes", bytes},
                             {"omitted-count", planned.omitted},
                             {"refusal-count", planned.plan.refusals.size()}};
  if (planned.job) out["job"] = planned.job->value();
  if (planned.leaves_node_in_use) out["leaves-node-in-use"] = true;
  out["moves"] = std::move(moves);
  out["refusals"] = std::move(refusals);
  out["warnings"] = boost::json::array(planned.plan.warnings.begin(), planned.plan.warnings.end());
  out["notes"] = boost::json::array(planned.notes.begin(), planned.notes.end());
  // Only a plan over all shards knows the nodes' usage.
  out["nodes"] = order.shard || order.is_for_strays() ? boost::json::array() : UsageJson(planned);
  return out;
}

boost::json::object JobJson(const model::ShardJob& job, const TaskActivity& activity,
                            const supervisor::JobTransfers& transfers, bool is_blocked,
                            WallTime now) {
  const model::JobProgress& progress = job.progress();
  const supervisor::JobAdvance advance = supervisor::AdvanceOf(job, transfers);
  boost::json::array receivers;
  for (const auto& [position, task] : transfers.tasks) {
    if (task.uploaded > 0) receivers.emplace_back(job.tasks.at(position)->destination.value());
  }
  boost::json::object out = {
      {"id", job.id.value()},
      {"kind", model::Name(job.kind)},
      {"description", job.description},
      {"state", model::Name(job.state)},
      {"created", WholeSeconds(job.started_at)},
      {"finished", nullptr},
      {"shards", job.tasks.size()},
      {"shards-done", progress.finished - progress.failed - progress.cancelled},
      {"shards-failed", progress.failed},
      {"shards-cancelled", progress.cancelled},
      {"shards-running", advance.running},
      {"percent", advance.percent},
      {"bytes", progress.bytes},
      {"bytes-done", supervisor::BytesDone(job)},
      {"seconds-left", nullptr},
      {"bytes-advanced", transfers.new_bytes},
      {"values-merged", transfers.values_merged},
      {"wait", nullptr},
      {"bytes-per-second", nullptr},
      {"transfer-seconds-left", nullptr},
      {"uploads-to", std::move(receivers)},
      {"clears-strays", ClearsStrays(job)},
      {"waiting", WaitingText(job, activity)}};
  if (model::HasEnded(job.state)) out["finished"] = WholeSeconds(job.advanced_at);
  std::uint64_t wait_seconds = 0;
  if (transfers.wait && !model::HasEnded(job.state)) {
    wait_seconds = static_cast<std::uint64_t>(
        std::chrono::ceil<std::chrono::seconds>(transfers.wait->left).count());
    const bool is_grace = transfers.wait->cause == supervisor::TimedWait::Cause::kGrace;
    out["wait"] = boost::json::object{{"cause", is_grace ? "grace" : "group-start"},
                                      {"seconds-left", wait_seconds}};
  }
  if (const auto left = supervisor::SecondsLeft(job, now, transfers); left && !is_blocked) {
    out["seconds-left"] = std::max(*left, wait_seconds);
  }
  if (const auto estimate = supervisor::EstimateTransfers(job, transfers);
      estimate && !is_blocked) {
    out["bytes-per-second"] = estimate->bytes_per_second;
    if (estimate->time_left) out["transfer-seconds-left"] = estimate->time_left->count();
  }
  return out;
}

void AddTasksJson(const model::Cluster& cluster, const model::ShardJob& job,
                  const TaskActivity& activity, const TaskPage& page, boost::json::object* out) {
  boost::json::array tasks;
  boost::json::value next;
  for (std::size_t position = page.offset; position < job.tasks.size(); ++position) {
    const model::ShardTask& task = *job.tasks.at(position);
    if (!Passes(page.filter, task)) continue;
    if (tasks.size() == page.limit) {
      next = position;
      break;
    }
    tasks.push_back(TaskJson(cluster, position, task, activity));
  }
  (*out)["tasks"] = std::move(tasks);
  (*out)["next-offset"] = std::move(next);
}

boost::json::array CopiesJson(
    const model::Cluster& cluster, const supervisor::CensusReport& census,
    const std::function<supervisor::JobTransfers(model::JobId)>& transfers_of) {
  boost::json::array out;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    supervisor::JobTransfers transfers = transfers_of(job->id);
    job->ForEachUnfinished([&](std::size_t position, const model::ShardTask& task) {
      if (task.step < TaskStep::kClear || task.step > TaskStep::kCatchUp) return false;
      const model::ShardView shard = model::FindShard(cluster, task.shard);
      out.push_back(boost::json::object{
          {"job", job->id.value()},
          {"source", NodeAddress(cluster, task.source)},
          {"dest", NodeAddress(cluster, task.destination)},
          {"database", shard ? shard.database->name : ""},
          {"policy", shard ? shard.policy->name : ""},
          {"shard", task.shard.value()},
          {"total-size", task.bytes},
          {"current-size", std::max(census.BytesOf(task.destination, task.shard).value_or(0),
                                    transfers.tasks[position].uploaded)},
          {"started-at", WholeSeconds(job->started_at)}});
      return false;
    });
  }
  return out;
}

}  // namespace almanac::server
