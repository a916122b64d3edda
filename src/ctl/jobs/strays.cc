// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/jobs/strays.h"

#include "base/numbers.h"
#include "base/text/quantities.h"
#include "ctl/jobs/job_steps.h"
#include "ctl/jobs/job_text.h"
#include "ctl/lost_quorum.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

constexpr std::chrono::minutes kStrayJobPatience{10};

CommandResult ListStrays(JobClient& client) {
  if (auto led = CheckIsLed(client.invocation()); !led) return led;
  JsonReply reply = client.Get("/strays");
  if (!reply) return tl::unexpected(reply.error());
  Invocation& invocation = client.invocation();
  invocation.SetAnswer(boost::json::serialize(*reply));
  std::vector<TableRow> rows = {{"Node", "Shard", "Database", "Size", "Origin", "Cleared by"}};
  for (const boost::json::object& copy : JsonObjects(*reply, "copies")) {
    const std::string database = http::JsonText(copy, "database");
    const boost::json::value* is_stray = copy.if_contains("stray");
    rows.push_back({http::JsonText(copy, "node"), NumberText(copy, "shard"),
                    database.empty() ? "(not in the metadata)"
                                     : database + "." + http::JsonText(copy, "policy"),
                    FormatBytes(http::JsonNumber(copy, "bytes")), http::JsonText(copy, "origin"),
                    is_stray != nullptr && *is_stray == false ? "the sweep"
                    : database.empty()                        ? "strays delete"
                                                              : "strays merge, or strays delete"});
  }
  if (rows.size() == 1) {
    invocation.out() << "No stray copies\n";
  } else {
    PrintSpaceTable(rows, invocation.out());
  }
  if (const std::uint64_t total = http::JsonNumber(*reply, "total"); total >= rows.size()) {
    invocation.out() << "... and " << total - (rows.size() - 1) << " more\n";
  }
  if (const boost::json::array* unlisted = (*reply)["unlisted-nodes"].if_array()) {
    for (const boost::json::value& node : *unlisted) {
      if (!node.is_string()) continue;
      PrintWrapped("warning: " + std::string(node.get_string()) +
                       " could not be listed, so its copies may be missing here",
                   invocation.err());
    }
  }
  return {};
}

/// Several nodes often hold strays of the same shard, and only one job may work on a shard. So
/// that one command can follow another, this waits for the earlier ones if they are in the way.
CommandResult AwaitEarlierStrayJobs(JobClient& client, const CommandFlags& flags,
                                    const JobRequest& request) {
  const JsonReply list = client.Get("/jobs");
  if (!list) return tl::unexpected(list.error());
  for (boost::json::object& job : JsonObjects(*list, "jobs")) {
    if (job["clears-strays"] != true || job["state"] != "running") continue;
    FormFields form = request.form;
    form.insert(form.end(), {{"dry-run", "true"}, {"limit", "0"}});
    const JsonReply plan = client.Post(request.path, std::move(form));
    if (!plan) return tl::unexpected(plan.error());
    if (http::JsonNumber(*plan, "refusal-count") == 0) break;
    const JsonReply ended =
        client.Await({.job = http::JsonNumber(job, "id"),
                      .patience = flags.wait > Duration::zero() ? flags.wait : kStrayJobPatience,
                      .uses_stderr = true});
    if (!ended) return tl::unexpected(ended.error());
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
  JobRequest request{.path = "/strays/" + words[0],
                     .form = {{"node", words[1]}},
                     .nothing_to_do = "Nothing to do: " + words[1] + " has no stray copy"};
  std::string shards;
  for (std::size_t i = 2; i < words.size(); ++i) {
    if (ParseUnsigned(words[i]).value_or(0) == 0) {
      return JobUsageError("shardID must be a number above 0, not \"" + words[i] + "\"");
    }
    shards += (shards.empty() ? "" : ",") + words[i];
  }
  if (!shards.empty()) request.form.emplace_back("shards", shards);
  if (!flags.dry_run) {
    if (auto waited = AwaitEarlierStrayJobs(client, flags, request); !waited) return waited;
  }
  return RunJobRequest(client, flags, request);
}

}  // namespace almanac::ctl
