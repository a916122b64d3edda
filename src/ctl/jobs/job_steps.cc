// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/jobs/job_steps.h"

#include <ostream>
#include <utility>

#include "base/numbers.h"
#include "base/random.h"
#include "base/text/quantities.h"
#include "ctl/jobs/job_text.h"

namespace almanac::ctl {
namespace {

constexpr std::size_t kScreenful = 20;

void ShowJobPlan(Invocation& invocation, const boost::json::object& plan) {
  PrintJobPlan(plan, invocation.out());
  for (const std::string& note : http::JsonTexts(plan, "notes")) {
    PrintWrapped("Note: " + note, invocation.out());
  }
  invocation.out().flush();
  for (const std::string& warning : http::JsonTexts(plan, "warnings")) {
    PrintWrapped("warning: " + warning, invocation.err());
  }
}

/// Fails if the plan has refusals, or was cut.
CommandResult CheckPlanIsWhole(const JobRequest& request, const boost::json::object& plan) {
  if (const std::uint64_t refused = http::JsonNumber(plan, "refusal-count"); refused > 0) {
    return NewError({false, "the plan leaves out " + FormatCount(refused, "shard"),
                     http::JsonFlag(plan, "leaves-node-in-use")
                         ? "nothing was changed, and the node still takes new shards"
                         : request.step_after_refusals});
  }
  if (const std::uint64_t omitted = http::JsonNumber(plan, "omitted-count"); omitted > 0) {
    return NewError(
        {false, "the plan is too long for one job, and leaves out " + FormatCount(omitted, "shard"),
         "repeat the command when the job has ended"});
  }
  return {};
}

CommandResult FinishWithoutJob(Invocation& invocation, const JobRequest& request,
                               const boost::json::object& plan) {
  invocation.SetAnswer(boost::json::serialize(plan));
  CommandResult whole = CheckPlanIsWhole(request, plan);
  if (whole && http::JsonNumber(plan, "move-count") == 0) {
    const bool is_hindered =
        http::JsonText(plan, "kind") == "rebalance" && !http::JsonTexts(plan, "warnings").empty();
    PrintWrapped(is_hindered ? "Nothing to do yet; see the warning" : request.nothing_to_do,
                 invocation.out());
    if (request.explain_empty_plan) request.explain_empty_plan();
  }
  return whole;
}

bool WasStartedEarlier(const boost::json::object& plan) {
  return http::JsonFlag(plan, "started-earlier");
}

/// Whether the job that was started differs from the plan that the operator saw.
bool HasPlanChanged(const boost::json::object& shown, const boost::json::object& started) {
  const auto routes = [](const boost::json::object& plan) {
    std::string text = NumberText(plan, "move-count") + "/" + NumberText(plan, "refusal-count");
    for (const boost::json::object& move : http::JsonObjects(plan, "moves")) {
      text += " " + NumberText(move, "shard") + http::JsonText(move, "src") +
              http::JsonText(move, "dest");
    }
    return text;
  };
  return routes(shown) != routes(started);
}

}  // namespace

FormFields WithRequestId(FormFields form) {
  form.emplace_back("request", std::to_string(SystemRandom().Next()));
  return form;
}

FormFields WithDryRun(FormFields form, const CommandFlags& flags) {
  if (flags.dry_run) form.emplace_back("dry-run", "true");
  return form;
}

std::size_t ListLimit(const CommandFlags& flags, std::size_t all) {
  return flags.verbose || flags.output == "json" ? all : kScreenful;
}

std::unexpected<CommandError> JobUsageError(std::string message) {
  return NewError(UsageError(std::move(message)).error());
}

CommandResult CheckShardIds(const Arguments& words) {
  for (const std::string& word : words) {
    if (ParseUnsigned(word).value_or(0) == 0) {
      return JobUsageError("shardID must be a number above 0, not \"" + word + "\"");
    }
  }
  return {};
}

CommandResult AwaitSuccess(JobClient& client, std::uint64_t job, Duration patience,
                           boost::json::object* answer) {
  Invocation& invocation = client.invocation();
  JsonReply ended = client.Await({job, patience});
  if (ended) ended = client.GetJob(job, "notable", kScreenful);
  if (!ended) return std::unexpected(ended.error());
  (*answer)["result"] = *ended;
  const std::string state = http::JsonText(*ended, "state");
  PrintTasks(http::JsonObjects(*ended, "tasks"), invocation.out());
  PrintWrapped(ProgressText(*ended) + "; " + state, invocation.out());
  if (state == "done" && http::JsonNumber(*ended, "shards-cancelled") == 0) return {};
  const std::string id = std::to_string(job);
  return NewError({false, "job " + id + (state == "failed" ? " failed" : " was cancelled"),
                   "for its tasks, run: " + invocation.RunHere("jobs show " + id)});
}

CommandResult RunJobRequest(JobClient& client, const CommandFlags& flags,
                            const JobRequest& request) {
  Invocation& invocation = client.invocation();
  FormFields form = request.form;
  form.emplace_back("limit", std::to_string(ListLimit(flags, kPageMax)));
  JsonReply shown;
  const bool asks = !flags.yes && request.scope == JobRequest::Scope::kManyShards;
  if (flags.dry_run || asks) {
    FormFields dry = form;
    dry.emplace_back("dry-run", "true");
    shown = client.Post(request.path, std::move(dry));
    if (!shown) return std::unexpected(shown.error());
    ShowJobPlan(invocation, *shown);
    const std::uint64_t count = http::JsonNumber(*shown, "move-count");
    const bool has_other_effect =
        !request.other_effect.empty() && !http::JsonFlag(*shown, "leaves-node-in-use");
    if (flags.dry_run || (count == 0 && !has_other_effect)) {
      if (count > 0) invocation.out() << "Dry run: nothing was changed\n";
      return FinishWithoutJob(invocation, request, *shown);
    }
    const std::string effect = WasStartedEarlier(*shown) ? "Follow job " + NumberText(*shown, "job")
                               : count == 0 ? request.other_effect
                                            : "Start a job for " + FormatCount(count, "shard");
    if (!invocation.Confirm(effect)) {
      return NewError({false, "not confirmed; nothing was changed", ""});
    }
  }
  JsonReply plan = client.Post(request.path, WithRequestId(std::move(form)));
  if (!plan) return std::unexpected(plan.error());
  if (!asks || HasPlanChanged(*shown, *plan)) {
    if (asks) invocation.out() << "The cluster has changed, and the plan with it.\n";
    ShowJobPlan(invocation, *plan);
  }
  const std::uint64_t job = http::JsonNumber(*plan, "job");
  if (job == 0) return FinishWithoutJob(invocation, request, *plan);
  const bool waits = flags.wait > Duration::zero();
  const std::string id = std::to_string(job);
  invocation.out() << (WasStartedEarlier(*plan) ? "Already started: job " : "Started job ") << id
                   << (waits ? "" : "; see `jobs show " + id + "`") << "\n";
  const CommandResult done =
      waits ? AwaitSuccess(client, job, flags.wait, &*plan) : CommandResult();
  invocation.SetAnswer(boost::json::serialize(*plan));
  return done ? CheckPlanIsWhole(request, *plan) : done;
}

}  // namespace almanac::ctl
