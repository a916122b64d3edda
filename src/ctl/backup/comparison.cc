// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A comparison job, from its start to its verdicts.
//
// Layer: ctl.
#include "ctl/backup/comparison.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "base/numbers.h"
#include "base/os/waiting.h"
#include "base/random.h"
#include "ctl/backup/disturbed_shards.h"
#include "ctl/jobs/job_client.h"
#include "ctl/jobs/job_text.h"
#include "model/jobs/backup_comparison.h"
#include "model/jobs/shard_jobs.h"

namespace almanac::ctl {
namespace {

/// Keeps a request far below the limit on forms.
constexpr std::size_t kComparedPerJobMax = 5000;
constexpr std::chrono::milliseconds kFirstPollPause{20};
constexpr std::chrono::milliseconds kPollPauseMax{500};

/// False if the job has not advanced for `patience`.
bool AwaitComparison(JobClient& client, std::uint64_t id, Duration patience) {
  const Clock& clock = client.invocation().environment().clock;
  Instant advanced_at = clock.Now();
  Instant since = advanced_at;
  AdvanceWatch watch;
  ProgressReport report(client.invocation(), {.uses_stderr = true});
  for (Duration pause = kFirstPollPause; clock.Now() < since + patience;
       pause = std::min<Duration>(2 * pause, kPollPauseMax)) {
    SleepFor(clock, pause);
    const JsonReply list = client.Get("/jobs");
    if (!list) continue;
    const std::vector<boost::json::object> jobs = http::JsonObjects(*list, "jobs");
    const auto own = std::ranges::find_if(
        jobs, [id](const boost::json::object& job) { return http::JsonNumber(job, "id") == id; });
    if (own == jobs.end() || !http::JsonText(*own, "finished").empty()) return true;
    report.Show(ProgressOfJob(*own));
    const Instant now = clock.Now();
    if (watch.HasAdvanced(*own)) since = advanced_at = now;
    if (http::JsonText(*own, "state") != "running" || now - advanced_at > kOtherJobsWaitMax)
      continue;
    // The comparison may be waiting for a worker, or for the end of an upload to an owner.
    for (const boost::json::object& job : jobs) {
      if (watch.HasAdvanced(job)) since = now;
    }
  }
  return false;
}

CommandResult CompareInOneJob(JobClient& client, std::span<backup::ShardWork* const> shards,
                              Duration patience) {
  std::map<std::uint64_t, backup::ShardWork*> by_id;
  std::string ids;
  for (backup::ShardWork* shard : shards) {
    by_id[shard->path.id.value()] = shard;
    ids += (ids.empty() ? "" : ",") + std::to_string(shard->path.id.value());
  }
  const std::string request =
      std::string(model::kBackupRequestPrefix) + std::to_string(SystemRandom().Next());
  const JsonReply plan =
      client.Post("/entropy/compare", {{"shards", ids}, {"limit", "0"}, {"request", request}});
  if (!plan) return std::unexpected(plan.error());
  const std::uint64_t job = http::JsonNumber(*plan, "job");
  if (job == 0) return {};
  if (!AwaitComparison(client, job, patience)) {
    static_cast<void>(client.Post("/jobs/cancel", {{"id", std::to_string(job)}}));
    client.invocation().Warn("cancelled job " + std::to_string(job) +
                             ", which compares replicas, because it did not advance");
  }
  const JsonReply result = client.GetJob(job, "all", model::kTasksPerJobMax);
  if (!result) return std::unexpected(result.error());
  if (http::JsonText(*result, "state") == model::Name(model::JobState::kCancelled)) {
    client.invocation().out() << "Job " << job << " was cancelled, so the backup saves every "
                              << "replica of its remaining shards" << std::endl;
  }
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

void ReuseVerdicts(Invocation& invocation, const backup::Listings& listings,
                   const std::vector<backup::ShardWork*>& shards) {
  // After a failure, all shards are compared.
  const JsonReply health = JobClient(invocation).Get("/shard-health?verdicts=true");
  if (!health) return;
  std::map<ShardId, backup::Verdict> verdicts;
  for (const boost::json::object& listed : http::JsonObjects(*health, "verdicts")) {
    backup::Verdict& verdict = verdicts[ShardId(http::JsonNumber(listed, "shard"))];
    verdict.listings = ParseUnsigned(http::JsonText(listed, "listings")).value_or(0);
    for (const boost::json::object& copy : http::JsonObjects(listed, "copies")) {
      verdict.digests.emplace_back(NodeId(http::JsonNumber(copy, "node")),
                                   ParseUnsigned(http::JsonText(copy, "digest")).value_or(0));
    }
  }
  for (backup::ShardWork* shard : shards) {
    const auto found = verdicts.find(shard->path.id);
    if (found != verdicts.end()) backup::ReuseVerdict(found->second, listings, shard);
  }
}

void SkipComparisons(Invocation& invocation, const std::vector<backup::ShardWork*>& shards) {
  if (std::ranges::none_of(shards, &backup::ShardWork::is_busy)) return;
  const JsonReply reply = JobClient(invocation).Get("/fit-shards");
  if (!reply) {
    return invocation.Warn(
        "-skip-compare has no effect, because the leader did not say which replicas are fit: " +
        reply.error().message);
  }
  std::set<ShardId> fit;
  for (const std::uint64_t id : http::JsonNumbers(*reply, "shards")) fit.emplace(id);
  for (backup::ShardWork* shard : shards) {
    if (fit.contains(shard->path.id)) backup::SkipComparison(shard);
  }
}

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
