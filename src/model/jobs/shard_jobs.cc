// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/jobs/shard_jobs.h"

#include <algorithm>
#include <initializer_list>

#include "model/cluster.h"

namespace almanac::model {
namespace {

template <typename Enum>
std::uint64_t EnumNumber(Enum value) {
  return static_cast<std::uint64_t>(value);
}

/// `names` starts with the name of the enumerator 1.
template <typename Enum>
std::string_view EnumName(Enum value, std::initializer_list<std::string_view> names) {
  const std::uint64_t position = EnumNumber(value) - 1;
  return position < names.size() ? names.begin()[position] : "unknown";
}

}  // namespace

Digest StateDigest(const ShardTask& task) {
  DigestBuilder builder;
  builder.Add(task.shard.value()).Add(EnumNumber(StoredKind(task.kind))).Add(task.source.value());
  builder.Add(task.destination.value()).Add(task.replaced.value()).Add(task.bytes).Add(task.reason);
  builder.Add(EnumNumber(task.step)).Add(EnumNumber(task.result)).Add(task.detail);
  if (task.move != 0 || task.wait != TaskWait::kNone) {
    builder.Add(std::uint64_t{task.move}).Add(EnumNumber(task.wait));
    builder.Add(EnumNumber(task.outcome)).Add(std::uint64_t{task.is_late});
  }
  if (task.retired != RetiredCopy::kUnknown) builder.Add("retired").Add(EnumNumber(task.retired));
  if (task.is_behind) builder.Add("behind");
  return builder.Add(task.missing_values).Add(task.differing_values).Finish();
}

Digest StateDigest(const ShardJob& job) {
  DigestBuilder builder;
  builder.Add(job.id.value()).Add(EnumNumber(job.kind)).Add(EnumNumber(job.state));
  builder.Add(job.description).Add(job.request).Add(static_cast<std::uint64_t>(job.grace));
  builder.Add(job.absent.size());
  for (const NodeId node : job.absent) builder.Add(node.value());
  builder.Add(static_cast<std::uint64_t>(job.started_at));
  builder.Add(static_cast<std::uint64_t>(job.advanced_at));
  for (const DatabaseMove& move : job.moves) {
    builder.Add(move.database).Add(EnumNumber(move.phase));
    for (const std::vector<NodeId>* homes : {&move.homes, &move.former_homes}) {
      builder.Add(homes->size());
      for (const NodeId home : *homes) builder.Add(home.value());
    }
  }
  if (job.disks_as_of != LogIndex()) builder.Add("disks").Add(job.disks_as_of.value());
  return builder.Add(job.progress().digest.Finish()).Finish();
}

Digest StateDigest(const ShardJobs& jobs) {
  DigestBuilder builder;
  builder.Add(jobs.last_id.value());
  for (const Ref<ShardJob>& job : jobs.jobs) builder.Add(job.digest());
  return builder.Finish();
}

JobProgress ShardTaskTraits::Of(const Ref<ShardTask>& task) {
  JobProgress one;
  one.digest = SequenceDigest(task.digest());
  one.bytes = task->bytes;
  if (task->step != TaskStep::kFinished) {
    one.unfinished = 1;
    return one;
  }
  one.finished = 1;
  one.finished_bytes = task->bytes;
  one.failed = IsFailure(task->result) ? 1 : 0;
  one.cancelled = task->result == TaskResult::kCancelled ? 1 : 0;
  return one;
}

void ShardTaskTraits::Extend(JobProgress& run, const JobProgress& next) {
  run.digest += next.digest;
  run.finished += next.finished;
  run.failed += next.failed;
  run.cancelled += next.cancelled;
  run.bytes += next.bytes;
  run.finished_bytes += next.finished_bytes;
  run.unfinished += next.unfinished;
}

const ShardJobs& JobsOf(const PrivateState& state) {
  static const ShardJobs none;
  return state.shard_jobs ? *state.shard_jobs : none;
}

const ShardJobs& JobsOf(const Cluster& cluster) { return JobsOf(cluster.private_state()); }

const ShardJob* FindJob(const ShardJobs& jobs, JobId id) {
  const auto found =
      std::ranges::lower_bound(jobs.jobs, id, {}, [](const Ref<ShardJob>& job) { return job->id; });
  return found != jobs.jobs.end() && (*found)->id == id ? found->get() : nullptr;
}

const ShardJob* FindJob(const Cluster& cluster, JobId id) { return FindJob(JobsOf(cluster), id); }

std::map<ShardId, JobId> BusyShards(const ShardJobs& jobs) {
  std::map<ShardId, JobId> busy;
  for (const Ref<ShardJob>& job : jobs.jobs) {
    job->ForEachUnfinished([&](std::size_t, const ShardTask& task) {
      if (task.kind != TaskKind::kCompare) busy.emplace(task.shard, job->id);
      return false;
    });
  }
  return busy;
}

std::string_view Name(JobKind kind) {
  return EnumName(
      kind, {"move", "rebalance", "drain", "heal", "repair", "compare", "copy", "remove", "sweep"});
}

std::string_view Name(JobState state) {
  return EnumName(state, {"running", "paused", "cancelling", "done", "failed", "cancelled"});
}

std::string_view Name(TaskKind kind) {
  return EnumName(StoredKind(kind),
                  {"move", "add", "drop", "repair", "compare", "retire", "erase"});
}

std::string_view Name(TaskStep step) {
  return EnumName(step, {"queued", "clear", "copy", "join", "catch-up", "merge", "retire", "delete",
                         "discard", "unjoin", "finished"});
}

std::string_view Name(TaskResult result) {
  if (result == TaskResult::kNone) return "none";
  return EnumName(result,
                  {"done", "shard-gone", "unknown-copy", "files-kept", "differs", "cancelled",
                   "refused", "node-removed", "owners-changed", "node-failed"});
}

}  // namespace almanac::model
