// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A comparison job, from its start to its verdicts.
//
// Layer: ctl.
#include "ctl/backup/comparison.h"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "base/os/waiting.h"
#include "ctl/jobs/job_client.h"
#include "ctl/jobs/job_steps.h"
#include "ctl/jobs/job_text.h"
#include "model/jobs/shard_jobs.h"

namespace almanac::ctl {
namespace {

/// Keeps a request far below the limit on forms.
constexpr std::size_t kComparedPerJobMax = 5000;
/// A leader that reads more slowly than this is not worth waiting for.
constexpr std::uint64_t kSlowBytesPerSecond = 5 << 20;
constexpr std::chrono::milliseconds kFirstPollPause{20};
constexpr std::chrono::milliseconds kPollPauseMax{500};

/// False if the job finished no shard for `patience`.
bool AwaitComparison(JobClient& client, std::uint64_t job, Duration patience) {
  const Clock& clock = client.invocation().environment().clock;
  Deadline deadline = clock.Now() + patience;
  std::uint64_t finished = 0;
  ProgressReport report(client.invocation(), {.uses_stderr = true});
  for (Duration pause = kFirstPollPause; clock.Now() < deadline;
       pause = std::min<Duration>(2 * pause, kPollPauseMax)) {
    SleepFor(clock, pause);
    const JsonReply state = client.Get("/jobs?id=" + std::to_string(job) + "&limit=0");
    if (!state) continue;
    if (!http::JsonText(*state, "finished").empty()) return true;
    report.Show(ProgressOfJob(*state));
    const std::uint64_t count =
        http::JsonNumber(*state, "shards-done") + http::JsonNumber(*state, "shards-failed");
    if (count > std::exchange(finished, count)) deadline = clock.Now() + patience;
  }
  return false;
}

CommandResult CompareInOneJob(JobClient& client, std::span<backup::ShardWork* const> shards,
                              Duration patience) {
  std::map<std::uint64_t, backup::ShardWork*> by_id;
  std::string ids;
  std::uint64_t largest = 0;
  for (backup::ShardWork* shard : shards) {
    by_id[shard->path.id.value()] = shard;
    ids += (ids.empty() ? "" : ",") + std::to_string(shard->path.id.value());
    largest = std::max(largest, backup::LargestCopyBytes(*shard));
  }
  const JsonReply plan =
      client.Post("/entropy/compare", WithRequestId({{"shards", ids}, {"limit", "0"}}));
  if (!plan) return tl::unexpected(plan.error());
  const std::uint64_t job = http::JsonNumber(*plan, "job");
  if (job == 0) return {};
  patience += std::chrono::seconds(std::min<std::uint64_t>(largest / kSlowBytesPerSecond, 86400));
  if (!AwaitComparison(client, job, patience)) {
    static_cast<void>(client.Post("/jobs/cancel", {{"id", std::to_string(job)}}));
    client.invocation().Warn("cancelled job " + std::to_string(job) +
                             ", which compares replicas, because it did not advance");
  }
  const JsonReply result = client.GetJob(job, "all", model::kTasksPerJobMax);
  if (!result) return tl::unexpected(result.error());
  for (const boost::json::object& task : http::JsonObjects(*result, "tasks")) {
    const auto shard = by_id.find(http::JsonNumber(task, "shard"));
    if (shard == by_id.end()) continue;
    shard->second->are_copies_equal =
        http::JsonText(task, "result") == model::Name(model::TaskResult::kDone);
    shard->second->has_conflicts = http::JsonNumber(task, "differing-values") > 0;
  }
  return {};
}

}  // namespace

void CompareCopies(Invocation& invocation, const std::vector<backup::ShardWork*>& shards,
                   Duration patience) {
  JobClient client(invocation);
  for (std::span rest(shards); !rest.empty();) {
    const std::size_t count = std::min(rest.size(), kComparedPerJobMax);
    const CommandResult compared = CompareInOneJob(client, rest.first(count), patience);
    if (!compared) {
      return invocation.Warn("replicas were not compared, so the backup holds each of them: " +
                             compared.error().message);
    }
    rest = rest.subspan(count);
  }
}

}  // namespace almanac::ctl
