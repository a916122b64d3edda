// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/jobs/job_client.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/go/go_duration.h"
#include "base/os/await.h"
#include "ctl/jobs/job_text.h"

namespace almanac::ctl {
namespace {

constexpr std::chrono::milliseconds kJobPollInterval{250};
/// Enough for several elections.
constexpr std::chrono::seconds kLeaderPatience{15};
/// A server that does not answer a poll within this time is passed over.
constexpr std::chrono::seconds kJobPollTimeout{5};

JsonReply ReplyOf(const Invocation& invocation, const Answer& answer) {
  if (!answer) {
    const Refusal& refusal = answer.error();
    if (refusal.is_outcome_unknown() || refusal.follows_unknown_outcome) {
      const std::string check =
          std::string(kMayHaveBeenDone) + invocation.Run("<host:8091>", "jobs");
      return NewError(Failed(invocation, refusal, check).error());
    }
    if ((refusal.status == 400 && refusal.kind != http::ErrorKind::kNoAdminUser) ||
        refusal.status == 409 || (refusal.status == 404 && !refusal.is_unexplained)) {
      return NewError(ExplainedError(refusal));
    }
    return NewError(Failed(invocation, refusal).error());
  }
  boost::json::error_code error;
  boost::json::value value = boost::json::parse(*answer, error);
  if (value.is_object()) return std::move(value.get_object());
  if (!value.is_array()) return NewError(OperationError("the response is not JSON").error());
  boost::json::object wrapped;
  wrapped["items"] = std::move(value);
  return wrapped;
}

bool HasJobEnded(const boost::json::object& job) {
  return !http::JsonText(job, "finished").empty();
}

}  // namespace

bool AdvanceWatch::HasAdvanced(const boost::json::object& job) {
  const std::uint64_t mark =
      http::JsonNumber(job, "bytes-advanced") + http::JsonNumber(job, "values-merged") +
      http::JsonNumber(job, "shards-done") + http::JsonNumber(job, "shards-failed");
  // A new leader counts the bytes from zero, so the mark can also fall.
  std::uint64_t& last = marks_.try_emplace(http::JsonNumber(job, "id"), mark).first->second;
  return std::exchange(last, mark) != mark;
}

JobClient::JobClient(Invocation& invocation) : invocation_(invocation) {}

JsonReply JobClient::Get(const std::string& path) {
  return ReplyOf(invocation_, invocation_.Ask(Repeatable({"GET", "", path, {}}, kLeaderPatience)));
}

JsonReply JobClient::Post(const std::string& path, FormFields form) {
  return ReplyOf(invocation_,
                 invocation_.Ask(Repeatable({"POST", "", path, std::move(form)}, kLeaderPatience)));
}

JsonReply JobClient::GetJob(std::uint64_t id, std::string_view filter, std::size_t limit) {
  boost::json::array tasks;
  std::uint64_t offset = 0;
  while (true) {
    JsonReply job = Get("/jobs?id=" + std::to_string(id) + "&tasks=" + std::string(filter) +
                        "&offset=" + std::to_string(offset) +
                        "&limit=" + std::to_string(std::min(limit - tasks.size(), kPageMax)));
    if (!job) return job;
    for (boost::json::object& task : http::JsonObjects(*job, "tasks"))
      tasks.push_back(std::move(task));
    const std::uint64_t next = http::JsonNumber(*job, "next-offset");
    if (next <= offset || tasks.size() >= limit) {
      (*job)["tasks"] = std::move(tasks);
      return job;
    }
    offset = next;
  }
}

std::expected<std::map<ShardId, std::uint64_t>, CommandError> JobClient::FindHolders(
    const std::set<ShardId>& shards) {
  const JsonReply list = Get("/jobs");
  if (!list) return std::unexpected(list.error());
  std::map<ShardId, std::uint64_t> holders;
  for (const boost::json::object& listed : http::JsonObjects(*list, "jobs")) {
    // Comparisons are ignored: they change no copy, and the leader can start one at any time.
    if (!http::JsonText(listed, "finished").empty() ||
        http::JsonText(listed, "kind") == "compare") {
      continue;
    }
    const std::uint64_t id = http::JsonNumber(listed, "id");
    const JsonReply job = GetJob(id, "all", std::numeric_limits<std::size_t>::max());
    if (!job) return std::unexpected(job.error());
    for (const boost::json::object& task : http::JsonObjects(*job, "tasks")) {
      const ShardId shard(http::JsonNumber(task, "shard"));
      const std::string state = http::JsonText(task, "state");
      if (shards.contains(shard) && (state == "queued" || state == "running")) holders[shard] = id;
    }
  }
  return holders;
}

bool JobClient::IsUploadingTo(NodeId node) {
  const JsonReply list = Get("/jobs");
  return list &&
         std::ranges::any_of(
             http::JsonObjects(*list, "jobs"), [node](const boost::json::object& job) {
               return std::ranges::contains(http::JsonNumbers(job, "uploads-to"), node.value());
             });
}

JsonReply JobClient::Await(const Watch& watch) {
  const Environment& environment = invocation_.environment();
  const std::string id = std::to_string(watch.job);
  const std::string stop = stop_command_.empty() ? "jobs cancel " + id : stop_command_;
  const InterruptNote note(
      invocation_, "job " + id + " continues; to stop it, run: " + invocation_.RunHere(stop));
  ProgressReport report(invocation_, {.uses_stderr = watch.uses_stderr, .first_line_after = {}});
  Question question{"GET", kCluster, "/jobs?id=" + id + "&" + watch.query,
                    {},    200,      kJobPollTimeout};
  question.is_probe = true;
  question.is_poll = true;
  JsonReply job;
  Progress progress{.text = "Job " + id};
  AdvanceWatch advance;
  Instant since = environment.clock.Now();
  const auto poll = [&] {
    const Answer answer = invocation_.Ask(question);
    if (!answer && answer.error().is_outage()) {
      progress.activity = "waiting for a leader: " + answer.error().message;
    } else {
      job = ReplyOf(invocation_, answer);
      if (!job || HasJobEnded(*job) || (watch.is_over && watch.is_over(*job))) return true;
      progress = ProgressOfJob(*job);
      if (watch.waits_while_advancing && advance.HasAdvanced(*job)) since = environment.clock.Now();
    }
    report.Show(progress);
    return false;
  };
  for (Instant began = Instant::min(); std::exchange(began, since) != since;) {
    const Deadline deadline = since + std::min<Duration>(watch.patience, Instant::max() - since);
    if (PollUntil(environment.clock, deadline, kJobPollInterval, poll)) return job;
  }
  return NewError(CommandError{
      false,
      "job " + id +
          (watch.waits_while_advancing ? " has not advanced for " : " has not finished after ") +
          FormatGoDuration(watch.patience) +
          (progress.activity.empty() ? "" : " (" + progress.activity + ")"),
      "it continues; run: " + invocation_.RunHere("jobs show " + id)});
}

}  // namespace almanac::ctl
