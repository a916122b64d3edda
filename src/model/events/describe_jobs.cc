// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Events of shard jobs, and of the labels and marks of data nodes.
//
// Layer: model.
#include <string>
#include <string_view>
#include <vector>

#include "model/events/describe.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "model/placement/placement.h"

namespace almanac::model {
namespace {

/// A job on a single shard belongs to that shard's database.
void AddJobEvent(EventScope& scope, std::string_view action, const ShardJob& job,
                 const std::string& detail) {
  const ShardView shard =
      job.tasks.size() == 1 ? FindShard(scope.before, job.tasks.at(0)->shard) : ShardView();
  scope.Add(action, shard ? std::string_view(shard.database->name) : std::string_view(),
            std::to_string(job.id.value()), std::string(Name(job.kind)) + detail);
}

/// A job ends inside the command that finishes its last task.
void DescribeJobEnd(EventScope& scope, JobId id) {
  const ShardJob* job = FindJob(JobsOf(scope.after.internal), id);
  if (job == nullptr || !HasEnded(job->state)) return;
  const JobProgress& progress = job->progress();
  // The leader's own sweeps have their own action, so that they do not displace operators' jobs.
  AddJobEvent(scope, job->kind == JobKind::kSweep ? "job.sweep" : "job.end", *job,
              " " + std::string(Name(job->state)) +
                  "; tasks: " + std::to_string(job->tasks.size()) +
                  ", failed: " + std::to_string(progress.failed) +
                  ", cancelled: " + std::to_string(progress.cancelled));
}

std::string LabelsText(const std::vector<NodeLabel>& labels) {
  std::string text;
  for (const NodeLabel& label : labels) {
    text += (text.empty() ? "" : " ") + label.key + "=" + label.value;
  }
  return text.empty() ? "none" : text;
}

void DescribeMarks(EventScope& scope) {
  const Placement& before = PlacementOf(scope.before);
  const Placement& after = PlacementOf(scope.after.internal);
  for (const Node& node : scope.after.state.data_nodes->nodes) {
    const NodeMarks& was = before.MarksOf(node.id);
    const NodeMarks& is = after.MarksOf(node.id);
    if (was.labels != is.labels) {
      scope.Add("data-node.set-labels", "", node.tcp_address,
                "now " + LabelsText(is.labels) + ", was " + LabelsText(was.labels));
    }
    if (was.is_draining != is.is_draining) {
      scope.Add(is.is_draining ? "data-node.drain" : "data-node.undrain", "", node.tcp_address);
    }
  }
}

}  // namespace

void Describe(EventScope& scope, const StartJob& command) {
  const ShardJobs& jobs = JobsOf(scope.after.internal);
  const ShardJob* job = FindJob(jobs, jobs.last_id);
  // A repeated request returns the first job.
  if (job == nullptr || jobs.last_id == JobsOf(scope.before).last_id) return;
  if (command.kind != JobKind::kSweep) {
    AddJobEvent(scope, "job.start", *job,
                "; tasks: " + std::to_string(job->tasks.size()) +
                    (job->description.empty() ? "" : "; " + job->description));
  }
  DescribeJobEnd(scope, job->id);
}

void Describe(EventScope& scope, const SetJobState& command) {
  const ShardJob* was = FindJob(scope.before, command.job);
  if (was == nullptr || was->state == command.state) return;
  const std::string_view action = command.state == JobState::kPaused    ? "job.pause"
                                  : command.state == JobState::kRunning ? "job.resume"
                                                                        : "job.cancel";
  AddJobEvent(scope, action, *was, "");
  DescribeJobEnd(scope, command.job);
}

void Describe(EventScope& scope, const CancelTask& command) {
  const ShardJob* was = FindJob(scope.before, command.job);
  if (was == nullptr) return;
  const ShardTask& task = *was->tasks.at(command.task);
  if (task.result == TaskResult::kNone) {
    AddJobEvent(scope, "job.cancel-task", *was, "; shard " + std::to_string(task.shard.value()));
  }
  DescribeJobEnd(scope, command.job);
}

void Describe(EventScope& scope, const AdvanceTask& command) { DescribeJobEnd(scope, command.job); }
void Describe(EventScope& scope, const MoveDatabase& command) {
  DescribeJobEnd(scope, command.job);
}

void Describe(EventScope& scope, const SetNodeLabels&) { DescribeMarks(scope); }
void Describe(EventScope& scope, const RestoreNodeLabels&) { DescribeMarks(scope); }
void Describe(EventScope& scope, const SetNodeDraining&) { DescribeMarks(scope); }

void Describe(EventScope& scope, const SetZoneLabel&) {
  const std::string& key = PlacementOf(scope.after.internal).zone_label;
  if (key != PlacementOf(scope.before).zone_label) {
    scope.Add("setting.update", "", "zone-label", key.empty() ? "none" : key);
  }
}

}  // namespace almanac::model
