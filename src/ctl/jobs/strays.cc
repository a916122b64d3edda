// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/jobs/strays.h"

#include "base/numbers.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "base/text/shell_word.h"
#include "ctl/jobs/job_steps.h"
#include "ctl/jobs/job_text.h"
#include "ctl/lost_quorum.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

const char* ClearedBy(const boost::json::object& copy) {
  const boost::json::value* is_stray = copy.if_contains("stray");
  if (is_stray != nullptr && *is_stray == false) return "the sweep";
  if (http::JsonText(copy, "database").empty()) return "strays delete";
  return http::JsonText(copy, "origin") == "surplus" ? "the sweep, if the owners have its values"
                                                     : "strays merge, or strays delete";
}

constexpr std::chrono::minutes kStrayJobPatience{10};
constexpr std::size_t kLeftCopiesNamed = 20;
constexpr std::size_t kLeftCopiesPerCommand = 200;

CommandResult ListStrays(JobClient& client) {
  if (auto led = CheckIsLed(client.invocation()); !led) return led;
  JsonReply reply = client.Get("/strays");
  if (!reply) return std::unexpected(reply.error());
  Invocation& invocation = client.invocation();
  invocation.SetAnswer(boost::json::serialize(*reply));
  std::vector<TableRow> rows = {{"Node", "Shard", "Database", "Size", "Origin", "Cleared by"}};
  for (const boost::json::object& copy : http::JsonObjects(*reply, "copies")) {
    const std::string database = http::JsonText(copy, "database");
    rows.push_back({http::JsonText(copy, "node"), NumberText(copy, "shard"),
                    database.empty() ? "(not in the metadata)"
                                     : database + "." + http::JsonText(copy, "policy"),
                    FormatBytes(http::JsonNumber(copy, "bytes")), http::JsonText(copy, "origin"),
                    ClearedBy(copy)});
  }
  if (rows.size() == 1) {
    invocation.out() << "No stray copies\n";
  } else {
    PrintSpaceTable(rows, invocation.out());
  }
  if (const std::uint64_t total = http::JsonNumber(*reply, "total"); total >= rows.size()) {
    invocation.out() << "... and " << total - (rows.size() - 1) << " more\n";
  }
  if (const std::string warning = http::JsonText(*reply, "warning"); !warning.empty()) {
    PrintWrapped("warning: " + warning, invocation.err());
  }
  for (const std::string& node : http::JsonTexts(*reply, "unlisted-nodes")) {
    PrintWrapped("warning: " + node + " could not be listed, so its copies may be missing here",
                 invocation.err());
  }
  return {};
}

/// `node` is a data node's TCP address or its id.
std::string StrayHolderAddress(JobClient& client, const std::string& node) {
  const std::optional<std::uint64_t> id = ParseUnsigned(node);
  if (!id) return node;
  const JsonReply cluster = client.Get("/show-cluster");
  if (!cluster) return node;
  for (const boost::json::object& each : http::JsonObjects(*cluster, "data")) {
    if (http::JsonNumber(each, "id") == id) return http::JsonText(each, "tcpAddr");
  }
  return node;
}

/// Names the copies that jobs have left on the node. A command takes those only by their shard ids.
void PrintLeftCopies(JobClient& client, const std::string& node) {
  const JsonReply reply = client.Get("/strays");
  if (!reply) return;  // The command itself has succeeded.
  std::vector<std::string> shards;
  for (const boost::json::object& copy : http::JsonObjects(*reply, "copies")) {
    if (http::JsonText(copy, "node") == node && !http::JsonFlag(copy, "stray") &&
        !http::JsonText(copy, "database").empty()) {
      shards.push_back(NumberText(copy, "shard"));
    }
  }
  if (shards.empty()) return;
  Invocation& invocation = client.invocation();
  PrintWrapped("It holds files that a job has left of " +
                   NameList("shard", shards, kLeftCopiesNamed) +
                   ", which may have points that the owners lack. The sweep clears them unless the "
                   "owners have changed their disks. To merge them yourself, first give the owners "
                   "the volumes that they will keep, and then run:",
               invocation.out());
  if (shards.size() > kLeftCopiesPerCommand) shards.resize(kLeftCopiesPerCommand);
  invocation.out() << "    "
                   << invocation.RunHere("strays merge " + ShellWord(node) + " " +
                                         FormatList(shards, " "))
                   << "\n";
}

/// Waits for the running jobs that clear strays, if they block this request. Several nodes often
/// hold strays of the same shard, and only one job may work on a shard, so the second of two
/// consecutive commands would otherwise be refused. It also waits for the leader's copy for the
/// minimum of replicas, which the stray itself can hold up.
CommandResult AwaitEarlierStrayJobs(JobClient& client, const CommandFlags& flags,
                                    const JobRequest& request) {
  const JsonReply list = client.Get("/jobs");
  if (!list) return std::unexpected(list.error());
  for (boost::json::object& job : http::JsonObjects(*list, "jobs")) {
    const bool is_leaders_copy =
        job["kind"] == "copy" && http::JsonText(job, "description").starts_with("automatic");
    if ((job["clears-strays"] != true && !is_leaders_copy) || job["state"] != "running") continue;
    FormFields form = request.form;
    form.insert(form.end(), {{"dry-run", "true"}, {"limit", "0"}});
    const JsonReply plan = client.Post(request.path, std::move(form));
    if (!plan) return std::unexpected(plan.error());
    if (http::JsonNumber(*plan, "refusal-count") == 0) break;
    const JsonReply ended =
        client.Await({.job = http::JsonNumber(job, "id"),
                      .patience = flags.wait > Duration::zero() ? flags.wait : kStrayJobPatience,
                      .uses_stderr = true,
                      .waits_while_advancing = flags.wait == Duration::zero()});
    if (!ended) return std::unexpected(ended.error());
  }
  return {};
}

}  // namespace

CommandResult RunStrays(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  if (words.empty() || words == Arguments{"show"}) return ListStrays(client);
  if (words[0] != "merge" && words[0] != "delete") {
    return JobUsageError("expected show, merge or delete");
  }
  if (words.size() < 2 || words[1].empty()) return JobUsageError("tcpAddr is required");
  JobRequest request{
      .path = "/strays/" + words[0],
      .form = {{"node", words[1]}},
      .nothing_to_do = "Nothing to do: " + words[1] + " has no stray copy",
      .explain_empty_plan = [&] { PrintLeftCopies(client, StrayHolderAddress(client, words[1])); }};
  const Arguments shards(words.begin() + 2, words.end());
  if (auto valid = CheckShardIds(shards); !valid) return valid;
  if (!shards.empty()) request.form.emplace_back("shards", FormatList(shards, ","));
  if (!flags.dry_run) {
    if (auto waited = AwaitEarlierStrayJobs(client, flags, request); !waited) return waited;
  }
  return RunJobRequest(client, flags, request);
}

}  // namespace almanac::ctl
