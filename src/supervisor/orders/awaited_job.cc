// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How the commands of shard_moves.h start a job and wait for its end.
#include <algorithm>
#include <utility>

#include "base/os/await.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/census.h"
#include "supervisor/orders/shard_moves.h"

namespace almanac::supervisor {
namespace {

constexpr std::chrono::milliseconds kJobLook{50};
/// Outlasts an election and a quick restart of a data node.
constexpr std::chrono::seconds kStallPatience{15};
/// As long as influxd-ctl waits.
constexpr std::chrono::hours kJobPatience{24};

Status CheckSucceeded(const model::ShardJob& job) {
  const std::string name = "job " + std::to_string(job.id.value());
  Status status;
  job.tasks.ForEach([&](const model::Ref<model::ShardTask>& task) {
    const bool is_cancelled = task->result == model::TaskResult::kCancelled;
    if (!status || !(is_cancelled || model::IsFailure(task->result))) return;
    status = Fail(ErrorCode::kRejected, name + (is_cancelled ? " was cancelled" : " failed") +
                                            " at shard " + std::to_string(task->shard.value()) +
                                            (task->detail.empty() ? "" : ": " + task->detail));
  });
  return status;
}

/// Whether an unfinished task of the job reads or writes a copy on the node.
bool UsesCopyOn(const model::Cluster& cluster, const model::ShardJob& job, NodeId node) {
  bool is_used = false;
  job.ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
    const model::ShardView shard = model::FindShard(cluster, task.shard);
    is_used = is_used || task.source == node || task.destination == node ||
              (shard && shard.owners->Contains(node));
    return is_used;
  });
  return is_used;
}

}  // namespace

bool ShardMoves::Pause(Duration span) const {
  return !PollUntil(env_.clock, env_.clock.Now() + span, kJobLook,
                    [this] { return env_.stop.stop_requested(); });
}

std::string ShardMoves::WhyStalled(const model::ShardJob& job) const {
  if (job.state == model::JobState::kPaused) return "is paused";
  const auto consensus = env_.store.consensus();
  if (consensus == nullptr || consensus->leadership().leader == RaftId()) {
    return "waits for a leader";
  }
  const auto report = env_.census.report();
  for (const DataNodeReport& node : report->nodes) {
    const bool is_needed = !std::ranges::contains(job.absent, node.node.id);
    const bool is_down = node.state == DataNodeState::kDown;
    // To a follower, a node that receives a long upload looks hung.
    const bool is_hung = node.is_hung && consensus->leadership().is_serving;
    if (is_needed && (is_down || (is_hung && UsesCopyOn(*report->cluster, job, node.node.id)))) {
      return "waits for data node " + node.node.tcp_address + ", which is " +
             (is_down ? "down" : "hung");
    }
  }
  return "";
}

// The job is replicated, so this server sees it end even after a change of leader.
Result<model::ShardJob> ShardMoves::RunJob(model::StartJob start, const model::Origin& origin) {
  // A grace of 0 would select move-grace.
  start.grace = std::max<std::int64_t>(env_.grace.count(), 1);
  const auto started = store::ExecuteAndWait(env_.store, env_.clock, start, origin);
  if (!started && started.error().code == ErrorCode::kRejected) {
    return Fail(ErrorCode::kPrecondition, started.error().message);
  }
  if (!started) return std::unexpected(started.error());
  const model::JobId id(started->outcome.value);
  const std::string number = std::to_string(id.value());
  const auto unfinished = [&](const std::string& why) {
    return Fail(ErrorCode::kRejected, "job " + number + " " + why +
                                          "; it may still finish: see influxd-ctl jobs show " +
                                          number + ", or stop it with jobs cancel " + number);
  };
  const Instant began = env_.clock.Now();
  Instant last_free = began;
  for (;;) {
    const auto view = env_.store.view();
    const model::ShardJob* job = model::FindJob(*view->cluster, id);
    if (job == nullptr) return unfinished("is no longer known to this server");
    if (model::HasEnded(job->state)) {
      if (Status succeeded = CheckSucceeded(*job); !succeeded) {
        return std::unexpected(std::move(succeeded.error()));
      }
      return *job;
    }
    const Instant now = env_.clock.Now();
    const std::string stall = WhyStalled(*job);
    if (stall.empty()) last_free = now;
    if (now - last_free > kStallPatience) return unfinished(stall);
    if (now - began > kJobPatience) return unfinished("has run for 24 hours");
    if (!Pause(kJobLook)) return unfinished("has not ended, and this server is stopping");
  }
}

}  // namespace almanac::supervisor
