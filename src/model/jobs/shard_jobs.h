// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Shard jobs in the replicated state: moves, heals and repairs that the next leader resumes.
//
// Layer: model. Immutable values; changing a task costs O(log tasks).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "model/containers/persistent_sequence.h"
#include "model/containers/ref.h"
#include "model/containers/sequence_digest.h"
#include "model/jobs/shard_task.h"

namespace almanac::model {

class Cluster;
struct PrivateState;

/// A job is one log entry, which must stay far below the size limit of entries.
inline constexpr std::size_t kTasksPerJobMax = 50'000;
/// Longer reasons, details and descriptions are cut.
inline constexpr std::size_t kJobTextBytesMax = 300;
inline constexpr std::size_t kActiveJobsMax = 128;
/// The history holds the jobs that ended last.
inline constexpr std::size_t kEndedJobsMax = 128;
/// Applies to the active jobs together, and again to the history.
inline constexpr std::size_t kTasksMax = 100'000;

[[nodiscard]] constexpr bool IsFailure(TaskResult result) { return result >= TaskResult::kRefused; }
[[nodiscard]] constexpr bool HasEnded(JobState state) { return state >= JobState::kDone; }

/// Totals over the tasks of a job.
struct JobProgress {
  SequenceDigest digest;
  std::size_t finished = 0;  ///< With any result.
  std::size_t failed = 0;
  std::size_t cancelled = 0;
  std::uint64_t bytes = 0;
  std::uint64_t finished_bytes = 0;
  std::size_t unfinished = 0;
};

[[nodiscard]] Digest StateDigest(const ShardTask& task);

struct ShardTaskTraits {
  using Summary = JobProgress;
  static Summary Of(const Ref<ShardTask>& task);
  static void Extend(Summary& run, const Summary& next);
};
using ShardTasks = PersistentSequence<Ref<ShardTask>, ShardTaskTraits>;

struct ShardJob {
  JobId id{};
  JobKind kind = JobKind::kMove;
  JobState state = JobState::kRunning;
  std::string description{};
  std::string request{};
  std::int64_t grace = 0;        ///< As in StartJob.
  std::vector<NodeId> absent{};  ///< As in StartJob.
  std::int64_t started_at = 0;   ///< The leader's wall clock, in Unix nanoseconds.
  std::int64_t advanced_at = 0;  ///< When a task or the state last changed; finally, the end.
  ShardTasks tasks{};
  std::vector<DatabaseMove> moves{};
  LogIndex disks_as_of{};  ///< As in StartJob.

  [[nodiscard]] const JobProgress& progress() const { return tasks.summary(); }

  /// Calls visit(position, task) for the unfinished tasks, in order, until it returns true.
  template <typename Visit>
  void ForEachUnfinished(Visit&& visit) const {
    (void)tasks.Scan([](const JobProgress& part) { return part.unfinished > 0; },
                     [&](std::size_t position, const Ref<ShardTask>& task) {
                       return task->step != TaskStep::kFinished && visit(position, *task);
                     });
  }
};
[[nodiscard]] Digest StateDigest(const ShardJob& job);

struct ShardJobs {
  JobId last_id{};
  std::vector<Ref<ShardJob>> jobs{};  ///< By rising id.
};
[[nodiscard]] Digest StateDigest(const ShardJobs& jobs);

/// References and pointers live as long as the cluster.
[[nodiscard]] const ShardJobs& JobsOf(const Cluster& cluster);
[[nodiscard]] const ShardJobs& JobsOf(const PrivateState& state);
/// Null if there is none, or if it has left the history.
[[nodiscard]] const ShardJob* FindJob(const Cluster& cluster, JobId id);
[[nodiscard]] const ShardJob* FindJob(const ShardJobs& jobs, JobId id);
/// The shards with an unfinished task other than a comparison, and their jobs. StartJob rejects
/// these shards. Linear in the number of unfinished tasks.
[[nodiscard]] std::map<ShardId, JobId> BusyShards(const ShardJobs& jobs);

/// Lower-case names for output, such as "catch-up". "unknown" for a number without an enumerator.
[[nodiscard]] std::string_view Name(JobKind kind);
[[nodiscard]] std::string_view Name(JobState state);
[[nodiscard]] std::string_view Name(TaskKind kind);
[[nodiscard]] std::string_view Name(TaskStep step);
[[nodiscard]] std::string_view Name(TaskResult result);

}  // namespace almanac::model
