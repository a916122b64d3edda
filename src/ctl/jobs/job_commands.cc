// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/jobs/job_commands.h"

#include <algorithm>
#include <limits>
#include <ostream>
#include <utility>

#include "base/numbers.h"
#include "base/os/await.h"
#include "base/text/quantities.h"
#include "base/text/shell_word.h"
#include "ctl/command_line/own_flags.h"
#include "ctl/jobs/cancellation.h"
#include "ctl/jobs/give_up_shards.h"
#include "ctl/jobs/job_steps.h"
#include "ctl/jobs/job_text.h"
#include "ctl/jobs/recompute.h"
#include "ctl/jobs/strays.h"
#include "ctl/output/progress_report.h"
#include "ctl/output/table.h"
#include "ctl/wait.h"

namespace almanac::ctl {
namespace {

constexpr std::size_t kEveryTask = std::numeric_limits<std::size_t>::max();
/// `entropy show` has no result before its comparison ends.
constexpr std::chrono::hours kComparePatience{24};

/// Fails unless there is one argument for each name. Names that end in "ID" take a number.
CommandResult Expect(const Arguments& arguments, const std::vector<std::string>& names) {
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i >= arguments.size() || arguments[i].empty()) {
      return JobUsageError(names[i] + " is required");
    }
    if (names[i].ends_with("ID") && ParseUnsigned(arguments[i]).value_or(0) == 0) {
      return JobUsageError(names[i] + " must be a number above 0, not \"" + arguments[i] + "\"");
    }
  }
  if (arguments.size() == names.size()) return {};
  return JobUsageError("unknown argument: " + arguments[names.size()]);
}

CommandResult RunMoveShard(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  if (auto valid = Expect(words, {"srcAddr", "destAddr", "shardID"}); !valid) return valid;
  return RunJobRequest(client, flags,
                       {"/move-shard",
                        {{"src", words[0]}, {"dest", words[1]}, {"shard", words[2]}},
                        JobRequest::Scope::kOneShard});
}

CommandResult RunRebalance(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  if (auto valid = Expect(words, {}); !valid) return valid;
  JobRequest request{.path = "/rebalance", .nothing_to_do = "Nothing to do: no move would help"};
  if (!flags.database.empty()) request.form.emplace_back("db", flags.database);
  if (!flags.max_moves.empty()) {
    if (ParseUnsigned(flags.max_moves).value_or(0) == 0) {
      return JobUsageError("-max-moves must be a number above 0, not \"" + flags.max_moves + "\"");
    }
    request.form.emplace_back("max-moves", flags.max_moves);
  }
  return RunJobRequest(client, flags, request);
}

CommandResult RunClearFull(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  if (auto valid = Expect(words, {"tcpAddr"}); !valid) return valid;
  JsonReply reply = client.Post("/clear-full", WithDryRun({{"node", words[0]}}, flags));
  if (!reply) return std::unexpected(reply.error());
  client.invocation().SetAnswer(boost::json::serialize(*reply));
  const char* effect = flags.dry_run ? " would take copies again" : " takes copies again";
  PrintWrapped(words[0] + ((*reply)["was-full"] == true ? effect : " is not marked as full"),
               client.invocation().out());
  return {};
}

CommandResult RunHeal(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  JobRequest request{.path = "/heal", .nothing_to_do = "Nothing to do: no replica is missing"};
  if (!words.empty()) {
    if (auto valid = Expect(words, {"tcpAddr"}); !valid) return valid;
    request.form = {{"node", words[0]}};
  }
  return RunJobRequest(client, flags, request);
}

CommandResult UndoDrain(JobClient& client, const CommandFlags& flags, const std::string& node) {
  Invocation& invocation = client.invocation();
  const auto undone =
      client.Post("/drain", WithDryRun({{"node", node}, {"cancel", "true"}}, flags));
  if (!undone) return std::unexpected(undone.error());
  invocation.SetAnswer(boost::json::serialize(*undone));
  PrintWrapped(node + (flags.dry_run ? " would take" : " takes") + " new shards", invocation.out());
  for (const std::uint64_t id : http::JsonNumbers(*undone, "cancelled-jobs")) {
    invocation.out() << (flags.dry_run ? "Would cancel job " : "Cancelling job ") << id << "\n";
    if (!flags.dry_run && flags.wait > Duration::zero()) {
      if (auto ended = client.Await({id, flags.wait}); !ended)
        return std::unexpected(ended.error());
    }
    if (auto told = PrintCancellation(client, id); !told) return std::unexpected(told.error());
  }
  return {};
}

/// Plans the drain again, once the node has handed over the continuous queries or `wait` is over.
JsonReply PlanRestOfDrain(JobClient& client, const std::string& node, Duration wait) {
  const Clock& clock = client.invocation().environment().clock;
  ProgressReport report(client.invocation(), {.first_line_after = {}, .may_draw_bar = false});
  const std::string text = node + " has not handed over the continuous queries";
  const InterruptNote note(client.invocation(), node + " stays draining; to undo that, run: " +
                                                    client.invocation().RunHere(
                                                        "drain " + ShellWord(node) + " -cancel"));
  const Instant now = clock.Now();
  JsonReply rest;
  const auto is_over = [&] {
    rest = client.Post("/drain", {{"node", node}, {"dry-run", "true"}, {"limit", "0"}});
    if (!rest || !http::JsonFlag(*rest, "hands-over-queries")) return true;
    report.Show({.text = "Waiting: " + text});
    return false;
  };
  if (!PollUntil(clock, now + std::min(wait, Instant::max() - now), std::chrono::seconds(2),
                 is_over)) {
    client.invocation().Warn(text +
                             "; if you remove it before it has, their results can have a gap");
  }
  return rest;
}

CommandResult RunDrain(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  if (auto valid = Expect(words, {"tcpAddr"}); !valid) return valid;
  const std::string& node = words[0];
  if (flags.cancel) return UndoDrain(client, flags, node);
  JobRequest request{.path = "/drain",
                     .form = {{"node", node}},
                     .nothing_to_do = "Nothing to move",
                     .other_effect = "Give " + node + " no new shards"};
  // After `jobs cancel`, the node would stay draining, and so get no clients.
  const std::string undo = "drain " + ShellWord(node) + " -cancel";
  client.set_stop_command(undo);
  if (!flags.dry_run) {
    request.step_after_refusals =
        node + " gets no new shards; to undo that, run: " + client.invocation().RunHere(undo);
  }
  CommandResult drained = RunJobRequest(client, flags, request);
  if (!drained || flags.dry_run || flags.wait == Duration::zero()) return drained;
  // An older job may have put a shard there in the meantime.
  const JsonReply rest = PlanRestOfDrain(client, node, flags.wait);
  if (!rest) return std::unexpected(rest.error());
  const std::uint64_t left =
      http::JsonNumber(*rest, "move-count") + http::JsonNumber(*rest, "refusal-count");
  if (left > 0) {
    return NewError({false, node + " has received " + FormatCount(left, "shard") + " meanwhile",
                     "repeat the command"});
  }
  PrintWrapped(node + " is drained; `remove-data` removes it", client.invocation().out());
  return {};
}

/// Cancels one task, and with -wait waits until its copy is cleaned up.
CommandResult KillOneTask(JobClient& client, const CommandFlags& flags, const std::string& path,
                          FormFields form) {
  Invocation& invocation = client.invocation();
  JsonReply job = client.Post(path, WithDryRun(std::move(form), flags));
  if (!job) return std::unexpected(job.error());
  const auto task_of = [](const boost::json::object& reply) {
    const auto tasks = http::JsonObjects(reply, "tasks");
    return tasks.empty() ? boost::json::object() : tasks.front();
  };
  const boost::json::object task = task_of(*job);
  const std::string what = "the " + http::JsonText(task, "action") + " of shard " +
                           NumberText(task, "shard") + " in job " + NumberText(*job, "id");
  PrintWrapped((flags.dry_run ? "Would cancel " : "Cancelling ") + what, invocation.out());
  const bool waits = !flags.dry_run && flags.wait > Duration::zero();
  if (waits) {
    job = client.Await({http::JsonNumber(*job, "id"), flags.wait,
                        "limit=1&offset=" + NumberText(task, "position"),
                        [&task_of](const boost::json::object& reply) {
                          return http::JsonText(task_of(reply), "step") == "finished";
                        }});
    if (!job) return std::unexpected(job.error());
  }
  invocation.SetAnswer(boost::json::serialize(*job));
  PrintOutcomes(*job, invocation.out());
  if (!waits) return {};
  const std::string state = http::JsonText(task_of(*job), "state");
  if (state != "cancelled") {
    return NewError({false, "too late to cancel " + what + ", whose state is " + state, ""});
  }
  PrintWrapped("Cancelled " + what, invocation.out());
  return {};
}

CommandResult RunKillCopy(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  if (auto valid = Expect(words, {"srcAddr", "destAddr", "shardID"}); !valid) return valid;
  return KillOneTask(client, flags, "/kill-copy-shard",
                     {{"src", words[0]}, {"dest", words[1]}, {"shard", words[2]}});
}

CommandResult RunCopyStatus(JobClient& client, const CommandFlags& /*flags*/,
                            const Arguments& words) {
  if (auto valid = Expect(words, {}); !valid) return valid;
  JsonReply copies = client.Get("/copy-shard-status");
  if (!copies) return std::unexpected(copies.error());
  PrintCopies(http::JsonObjects(*copies, "items"), client.invocation().out());
  client.invocation().SetAnswer(boost::json::serialize((*copies)["items"]));
  return {};
}

CommandResult ShowEntropy(JobClient& client, const CommandFlags& flags, FormFields form) {
  if (flags.dry_run) return RunJobRequest(client, flags, {"/entropy/compare", std::move(form)});
  Invocation& invocation = client.invocation();
  form.emplace_back("limit", std::to_string(ListLimit(flags, kPageMax)));
  JsonReply plan = client.Post("/entropy/compare", WithRequestId(std::move(form)));
  if (!plan) return std::unexpected(plan.error());
  JsonReply result;
  if (const std::uint64_t job = http::JsonNumber(*plan, "job"); job != 0) {
    const Duration patience = flags.wait > Duration::zero() ? flags.wait : kComparePatience;
    result = client.Await({.job = job,
                           .patience = patience,
                           .uses_stderr = true,
                           .waits_while_advancing = flags.wait == Duration::zero()});
    if (result) result = client.GetJob(job, "notable", kEveryTask);
    if (!result) return std::unexpected(result.error());
    (*plan)["result"] = *result;
  }
  invocation.SetAnswer(boost::json::serialize(*plan));
  PrintEntropy(http::JsonObjects(*result, "tasks"), invocation.out());
  (*plan)["move-count"] = 0;  // Leaves the refusals to print.
  PrintJobPlan(*plan, invocation.out());
  PrintWrapped(ComparisonText(*result), invocation.out());
  const std::uint64_t skipped =
      http::JsonNumber(*plan, "refusal-count") + http::JsonNumber(*plan, "omitted-count") +
      http::JsonNumber(*result, "shards") - http::JsonNumber(*result, "shards-done");
  if (skipped == 0) return {};
  return NewError({false, "could not compare " + FormatCount(skipped, "shard"), ""});
}

CommandResult RunEntropy(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  const std::string verb = words.empty() ? "" : words[0];
  if (verb != "show" && verb != "repair" && verb != "kill-repair") {
    return JobUsageError("expected show, repair or kill-repair");
  }
  if (flags.all && (verb != "repair" || words.size() > 1)) {
    return JobUsageError("-all goes only with repair, in place of the shardID");
  }
  if (flags.all) {
    return RunJobRequest(
        client, flags,
        {.path = "/entropy/repair",
         .form = {{"all", "true"}},
         .nothing_to_do = "Nothing to do: no shard has replicas to merge or an index to check"});
  }
  if (verb == "show" && words.size() == 1) return ShowEntropy(client, flags, {});
  if (auto valid = Expect(words, {"verb", "shardID"}); !valid) return valid;
  const FormFields form = {{"shard", words[1]}};
  if (verb == "show") return ShowEntropy(client, flags, form);
  if (verb == "kill-repair") return KillOneTask(client, flags, "/entropy/kill-repair", form);
  return RunJobRequest(client, flags,
                       {"/entropy/repair", form, JobRequest::Scope::kOneShard,
                        "Nothing to do: the shard has only one replica, and no index to check"});
}

void PrintRepairs(const boost::json::object& reply, std::ostream& out) {
  const auto repairs = http::JsonObjects(reply, "repairs");
  if (repairs.empty()) return;
  out << "Automatic repairs\n==========\n";
  std::vector<TableRow> rows = {{"Kind", "State", "Database", "Subject", "Detail"}};
  for (const boost::json::object& repair : repairs) {
    TableRow& row = rows.emplace_back();
    for (const char* key : {"kind", "state", "database", "subject", "detail"})
      row.push_back(http::JsonText(repair, key));
  }
  PrintSpaceTable(rows, out);
  if (const std::uint64_t count = http::JsonNumber(reply, "repair-count"); count > repairs.size())
    out << "... and " << count - repairs.size() << " more\n";
  out << "The leader carries them out by itself.\n\n";
}

CommandResult ListJobs(JobClient& client, const CommandFlags& flags) {
  const auto reply = client.Get("/jobs");
  if (!reply) return std::unexpected(reply.error());
  client.invocation().SetAnswer(boost::json::serialize(*reply));
  std::ostream& out = client.invocation().out();
  const auto jobs = http::JsonObjects(*reply, "jobs");
  std::vector<boost::json::object> shown;
  for (const boost::json::object& job : jobs) {
    const bool is_active = http::JsonText(job, "finished").empty();
    if (is_active || shown.size() < ListLimit(flags, kEveryTask)) shown.push_back(job);
  }
  out << "Jobs\n==========\n";
  PrintJobTable(shown, out);
  if (shown.size() < jobs.size()) {
    out << "... and " << jobs.size() - shown.size() << " older; -v lists them\n";
  }
  out << "\n";
  PrintRepairs(*reply, out);
  PrintWrapped("Self-healing (heal-after): " + http::JsonText(*reply, "self-healing"), out);
  return {};
}

CommandResult ShowOneJob(JobClient& client, const CommandFlags& flags, std::uint64_t id) {
  const std::size_t limit = ListLimit(flags, kEveryTask);
  JsonReply job = client.GetJob(id, "all", limit);
  if (!job) return std::unexpected(job.error());
  client.invocation().SetAnswer(boost::json::serialize(*job));
  std::vector<boost::json::object> tasks = http::JsonObjects(*job, "tasks");
  const std::uint64_t count = http::JsonNumber(*job, "shards");
  if (tasks.size() < count) {
    tasks.clear();
    for (const char* filter : {"running", "notable"}) {
      const JsonReply part = client.GetJob(id, filter, limit);
      if (!part) return std::unexpected(part.error());
      std::ranges::move(http::JsonObjects(*part, "tasks"), std::back_inserter(tasks));
    }
  }
  std::ostream& out = client.invocation().out();
  PrintJobTable({*job}, out);
  out << "\n";
  PrintTasks(tasks, out);
  if (tasks.size() < count) out << "... and " << count - tasks.size() << " more; -v lists them\n";
  const std::string waiting = http::JsonText(*job, "waiting");
  out << "\n";
  PrintWrapped(
      ProgressText(*job) + "; " + (waiting.empty() ? http::JsonText(*job, "state") : waiting), out);
  return {};
}

CommandResult RunJobs(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  const bool waits = flags.wait > Duration::zero() && !flags.dry_run;
  if (!waits && (words.empty() || words == Arguments{"show"})) return ListJobs(client, flags);
  const std::string verb = words.empty() ? "" : words[0];
  if (verb != "show" && verb != "pause" && verb != "resume" && verb != "cancel") {
    return JobUsageError("expected show, pause, resume or cancel, and a jobID");
  }
  if (auto valid = Expect(words, {"verb", "jobID"}); !valid) return valid;
  const std::uint64_t id = ParseUnsigned(words[1]).value_or(0);
  if (verb == "show" && !waits) return ShowOneJob(client, flags, id);
  Invocation& invocation = client.invocation();
  JsonReply job = verb == "show"
                      ? client.GetJob(id, "all", 0)
                      : client.Post("/jobs/" + verb, WithDryRun({{"id", words[1]}}, flags));
  if (job && waits && verb == "cancel") job = client.Await({id, flags.wait});
  if (!job) return std::unexpected(job.error());
  if (flags.dry_run) {
    invocation.out() << "Would " << verb << " job " << id << "\n";
  } else if (verb != "show") {
    PrintWrapped("Job " + words[1] + " is " + http::JsonText(*job, "state"), invocation.out());
  }
  if (verb == "cancel") job = PrintCancellation(client, id);
  if (!job) return std::unexpected(job.error());
  const bool follows = waits && (verb == "show" || verb == "resume");
  CommandResult done = follows ? AwaitSuccess(client, id, flags.wait, &*job) : CommandResult();
  invocation.SetAnswer(boost::json::serialize(*job));
  return done;
}

CommandResult RunNodeLabels(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  if (words.empty() || (words[0] != "set" && words[0] != "delete")) {
    return JobUsageError("expected set or delete");
  }
  if (auto valid = Expect(words, {"verb"}); !valid) return valid;
  if (auto valid = Expect({flags.node_id, flags.labels}, {"-nodeid", "-labels"}); !valid) {
    return valid;
  }
  JsonReply reply = client.Post(
      "/node-labels", WithDryRun({{"node", flags.node_id}, {words[0], flags.labels}}, flags));
  if (!reply) return std::unexpected(reply.error());
  Invocation& invocation = client.invocation();
  PrintWrapped("Data node " + NumberText(*reply, "node") +
                   (flags.dry_run ? " would have" : " has") + " the labels " +
                   boost::json::serialize((*reply)["labels"]),
               invocation.out());
  if (const std::string warning = http::JsonText(*reply, "warning"); !warning.empty()) {
    PrintWrapped("warning: " + warning, invocation.err());
  }
  invocation.SetAnswer(boost::json::serialize(*reply));
  if (flags.dry_run || flags.wait == Duration::zero()) return {};
  return AwaitEverywhere(invocation, FindWitnesses(invocation, kCluster), flags.wait);
}

template <CommandResult (*kRun)(JobClient&, const CommandFlags&, const Arguments&)>
CommandResult WithJobClient(Invocation& invocation, const CommandFlags& flags,
                            const Arguments& arguments) {
  if (flags.wait < Duration::zero()) return JobUsageError("invalid -wait: must not be negative");
  // Flags have been moved before the arguments; an unknown one was left among them.
  for (const std::string& word : arguments) {
    if (word.starts_with('-'))
      return JobUsageError("unknown flag, or one without a value: " + word);
  }
  JobClient client(invocation);
  return kRun(client, flags, arguments);
}

FlagTable<CommandFlags> JobFlags(FlagTable<CommandFlags> own = {}) {
  own.insert(
      own.end(),
      {{"dry-run", "", "show the plan and change nothing", &CommandFlags::dry_run},
       {"v", "", "list everything, not only the first 20", &CommandFlags::verbose},
       {"wait", "duration", "show progress; exit 0 only if done by then", &CommandFlags::wait},
       {"y", "", "do not ask for confirmation", &CommandFlags::yes}});
  return own;
}

}  // namespace

std::vector<Command> JobCommands() {
  std::vector<Command> commands = {
      {"clear-full",
       "<tcpAddr>",
       "use a data node again after its disk was full",
       {{"dry-run", "", "change nothing", &CommandFlags::dry_run}},
       WithJobClient<RunClearFull>},
      {"copy-shard-status",
       "",
       "show the shard copies in progress",
       {},
       WithJobClient<RunCopyStatus>},
      {"drain", "<tcpAddr>", "move all shards off a data node and give it no more",
       JobFlags(
           {{"cancel", "", "stop draining; the node takes shards again", &CommandFlags::cancel}}),
       WithJobClient<RunDrain>},
      {"entropy", "show|repair|kill-repair [shardID]",
       "compare replicas point by point, or merge them",
       JobFlags({{"all", "", "with repair: every shard", &CommandFlags::all}}),
       WithJobClient<RunEntropy>},
      {"give-up-shards",
       "<shardID>...",
       "accept the loss of shards whose copies are all gone",
       {{"all", "", "every shard that is lost", &CommandFlags::all},
        {"dry-run", "", "change nothing", &CommandFlags::dry_run},
        {"y", "", "do not ask for confirmation", &CommandFlags::yes}},
       WithJobClient<RunGiveUpShards>},
      {"recompute",
       "",
       "compute results of continuous queries again",
       {{"db", "name", "only the queries of this database", &CommandFlags::database},
        {"query", "name", "only this continuous query", OwnFlag<&RecomputeFlags::query>},
        {"start", "time", "such as 2027-01-05 or 2h; default: recorded gaps",
         OwnFlag<&RecomputeFlags::start>},
        {"end", "time", "until this time; default: now", OwnFlag<&RecomputeFlags::end>},
        {"force", "", "also what precedes the query or a DELETE", &CommandFlags::force},
        {"accept", "", "leave the gaps as they are, and end their warnings",
         OwnFlag<&RecomputeFlags::accept>},
        {"dry-run", "", "show the plan and change nothing", &CommandFlags::dry_run},
        {"v", "", "list everything, not only the first 20", &CommandFlags::verbose},
        {"wait", "duration", "wait at most this long; default: while it advances",
         &CommandFlags::wait}},
       WithJobClient<RunRecompute>},
      {"heal", "[tcpAddr]", "restore missing replicas, or those of one down node", JobFlags(),
       WithJobClient<RunHeal>},
      {"jobs", "[show|pause|resume|cancel <jobID>]", "list shard jobs, or show or control one",
       JobFlags(), WithJobClient<RunJobs>},
      {"kill-copy-shard", "<src> <dest> <shardID>", "cancel a shard copy and delete its files",
       JobFlags(), WithJobClient<RunKillCopy>},
      {"move-shard", "<srcAddr> <destAddr> <shardID>", "move a replica while writes continue",
       JobFlags(), WithJobClient<RunMoveShard>},
      {"node-labels", "set|delete", "change the labels of a data node, such as its zone",
       JobFlags({{"labels", "json", R"(for set {"az":"east"}, for delete ["az"])",
                  &CommandFlags::labels},
                 {"nodeid", "id", "the data node's id or TCP address", &CommandFlags::node_id}}),
       WithJobClient<RunNodeLabels>},
      {"rebalance", "", "even out the data nodes, and fix replica counts",
       JobFlags({{"db", "name", "move only the shards of this database", &CommandFlags::database},
                 {"max-moves", "count", "plan no more moves than this", &CommandFlags::max_moves}}),
       WithJobClient<RunRebalance>},
      {"strays", "[merge|delete <tcpAddr> [ID...]]",
       "list, merge or delete copies that no query reads", JobFlags(), WithJobClient<RunStrays>},
  };
  for (Command& command : commands) command.is_ours = true;
  return commands;
}

}  // namespace almanac::ctl
