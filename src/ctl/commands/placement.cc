// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl placement and min-replicas: where databases live, and how many replicas they have.
#include <algorithm>
#include <ostream>
#include <string>
#include <vector>

#include "base/numbers.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "ctl/command_line/own_flags.h"
#include "ctl/commands/definitions.h"
#include "ctl/jobs/job_client.h"
#include "ctl/jobs/job_steps.h"
#include "ctl/jobs/job_text.h"
#include "ctl/output/table.h"
#include "http/url.h"

namespace almanac::ctl {
namespace {

constexpr std::size_t kAdvisedDatabasesMax = 5;

struct PlacementFlags {
  std::string database;
  std::string homes;
  bool only_if_new = false;
  bool is_dry_run = false;
  bool is_forced = false;
  bool is_for_inherited = false;
};

std::string ListOrDash(const boost::json::object& object, std::string_view key) {
  const std::vector<std::string> items = http::JsonTexts(object, key);
  return items.empty() ? "-" : FormatList(items, ",");
}

/// Prints a note about the databases that are misplaced or split, with the command that fixes them.
void PrintPlacementNotes(Invocation& invocation, const boost::json::object& reply) {
  std::vector<std::string> misplaced;
  std::vector<std::string> spread;
  std::vector<std::string> lacking;
  std::vector<std::string> moving;
  std::vector<std::string> moving_split;
  std::vector<std::string> divided;
  for (const boost::json::object& database : http::JsonObjects(reply, "databases")) {
    if (http::JsonFlag(database, "divided")) divided.push_back(http::JsonText(database, "name"));
    if (database.contains("job")) {
      moving.push_back(http::JsonText(database, "name"));
      if (http::JsonFlag(database, "split")) moving_split.push_back(moving.back());
    } else if (http::JsonFlag(database, "lacks-replicas")) {
      lacking.push_back(http::JsonText(database, "name"));
    } else if (http::JsonFlag(database, "needs-rebalance")) {
      misplaced.push_back(http::JsonText(database, "name"));
    } else if (http::JsonFlag(database, "split")) {
      spread.push_back(http::JsonText(database, "name"));
    }
  }
  const auto split_note = [](const std::vector<std::string>& names) {
    return "Note: the limits in docs/gateway.md#limits apply to the split " +
           NameList("database", names, kAdvisedDatabasesMax);
  };
  if (!moving_split.empty()) PrintWrapped(split_note(moving_split), invocation.out());
  if (!moving.empty()) {
    PrintWrapped("Note: a job is changing the owners of " +
                     NameList("database", moving, kAdvisedDatabasesMax) + "; see `jobs`",
                 invocation.out());
  }
  if (!lacking.empty()) {
    PrintWrapped(split_note(lacking) + "; restore the missing replicas first, as `status` advises",
                 invocation.out());
  }
  if (!misplaced.empty()) {
    PrintWrapped("Note: to gather the shards of " +
                     NameList("database", misplaced, kAdvisedDatabasesMax) + ", run `rebalance`",
                 invocation.out());
  }
  if (!divided.empty()) {
    PrintWrapped("Note: older shard groups of " +
                     NameList("database", divided, kAdvisedDatabasesMax) +
                     " have several shards, so SLIMIT and SOFFSET can return wrong series; see "
                     "docs/placement.md#groups-with-several-shards",
                 invocation.out());
  }
  if (!spread.empty()) {
    PrintWrapped(
        split_note(spread) + "; to avoid that, run `placement together -db NAME`, then `rebalance`",
        invocation.out());
  }
}

CommandResult ListPlacement(JobClient& client, const PlacementFlags& flags) {
  const JsonReply reply = client.Get(
      flags.database.empty() ? "/placement" : "/placement?db=" + http::Escape(flags.database));
  if (!reply) return std::unexpected(reply.error());
  Invocation& invocation = client.invocation();
  invocation.SetAnswer(boost::json::serialize(*reply));
  std::vector<TableRow> rows = {{"Database", "Rule", "Split", "Homes", "Nodes", "Replicas"}};
  for (const boost::json::object& database : http::JsonObjects(*reply, "databases")) {
    std::vector<std::string> replicas;
    for (const std::uint64_t count : http::JsonNumbers(database, "replicas")) {
      replicas.push_back(std::to_string(count));
    }
    rows.push_back(
        {http::JsonText(database, "name"),
         http::JsonText(database, "rule") + (http::JsonFlag(database, "exception") ? " (own)" : ""),
         http::JsonFlag(database, "split") ? "yes" : "no",
         ListOrDash(database, "homes") + (http::JsonFlag(database, "chosen") ? " (chosen)" : ""),
         ListOrDash(database, "nodes"), replicas.empty() ? "-" : FormatList(replicas, ",")});
  }
  invocation.out() << "Placement\n==========\n";
  PrintSpaceTable(rows, invocation.out());
  invocation.out() << "\n";
  PrintWrapped("Default rule: " + http::JsonText(*reply, "default"), invocation.out());
  PrintPlacementNotes(invocation, *reply);
  return {};
}

CommandResult SetPlacement(JobClient& client, const PlacementFlags& flags,
                           const std::string& rule) {
  FormFields form = {{"rule", rule}};
  if (!flags.database.empty()) form.emplace_back("db", flags.database);
  if (!flags.homes.empty()) form.emplace_back("on", flags.homes);
  if (flags.is_forced) form.emplace_back("force", "true");
  if (flags.only_if_new) form.emplace_back("if-new", "true");
  if (flags.is_dry_run) form.emplace_back("dry-run", "true");
  const JsonReply reply = client.Post("/placement", std::move(form));
  if (!reply) return std::unexpected(reply.error());
  Invocation& invocation = client.invocation();
  invocation.SetAnswer(boost::json::serialize(*reply));
  if (!http::JsonFlag(*reply, "stored")) {
    invocation.out() << "Nothing was changed: the cluster already has a rule or a database\n";
    return {};
  }
  std::string subject = "The default rule";
  std::string value = http::JsonText(*reply, "default");
  const std::vector<boost::json::object> databases = http::JsonObjects(*reply, "databases");
  if (!flags.database.empty() && !databases.empty()) {
    subject = "The rule of database " + flags.database;
    value = http::JsonText(databases.front(), "rule");
    if (!flags.homes.empty()) value += ", on " + ListOrDash(databases.front(), "homes");
  }
  PrintWrapped(subject + (flags.is_dry_run ? " would be " : " is ") + value, invocation.out());
  PrintPlacementNotes(invocation, *reply);
  if (flags.is_dry_run) invocation.out() << "Dry run: nothing was changed\n";
  return {};
}

CommandResult RunPlacement(Invocation& invocation, const CommandFlags& all_flags,
                           const Arguments& arguments) {
  const auto& flags = OwnFlags<PlacementFlags>(all_flags);
  for (const std::string& word : arguments) {
    if (word.starts_with('-'))
      return JobUsageError("unknown flag, or one without a value: " + word);
  }
  const std::string rule = arguments.empty() ? "" : arguments.front();
  if (arguments.size() > 1 ||
      (!arguments.empty() && rule != "together" && rule != "spread" && rule != "default")) {
    return JobUsageError("expected one of together, spread and default, or no argument");
  }
  if (rule == "default" && flags.database.empty()) {
    return JobUsageError("default removes the exception of one database; name it with -db");
  }
  if (!flags.homes.empty() && (rule != "together" || flags.database.empty())) {
    return JobUsageError("-on needs the rule together, and -db");
  }
  if (flags.only_if_new && (rule.empty() || !flags.database.empty())) {
    return JobUsageError("-if-new needs a rule, and excludes -db");
  }
  JobClient client(invocation);
  return rule.empty() ? ListPlacement(client, flags) : SetPlacement(client, flags, rule);
}

CommandResult ListMinReplicas(JobClient& client, const PlacementFlags& flags) {
  const JsonReply reply = client.Get(
      flags.database.empty() ? "/placement" : "/placement?db=" + http::Escape(flags.database));
  if (!reply) return std::unexpected(reply.error());
  Invocation& invocation = client.invocation();
  invocation.SetAnswer(boost::json::serialize(*reply));
  invocation.out() << "Minimum of replicas: " << http::JsonNumber(*reply, "min-replicas") << "\n";
  std::vector<TableRow> rows = {{"Exception", "Minimum", "Inherited"}};
  for (const boost::json::object& database : http::JsonObjects(*reply, "databases")) {
    if (!http::JsonFlag(database, "own-minimum")) continue;
    rows.push_back({http::JsonText(database, "name"),
                    std::to_string(http::JsonNumber(database, "min-replicas")),
                    http::JsonFlag(database, "inherited-minimum") ? "yes" : "no"});
  }
  if (rows.size() == 1) return {};
  invocation.out() << "\n";
  PrintSpaceTable(rows, invocation.out());
  return {};
}

/// Prints the job that the change in the dry run `reply` would cause. Returns its number of shards.
std::uint64_t PrintMinimumPlan(const boost::json::object& reply, std::ostream& out) {
  const boost::json::value* plan = reply.if_contains("plan");
  if (plan == nullptr || !plan->is_object()) return 0;
  PrintJobPlan(plan->get_object(), out);
  for (const std::string& warning : http::JsonTexts(plan->get_object(), "warnings")) {
    PrintWrapped("warning: " + warning, out);
  }
  return http::JsonNumber(plan->get_object(), "move-count");
}

/// Asks a person before the change starts a job. Scripts get no question.
CommandResult ConfirmMinimum(JobClient& client, FormFields form) {
  Invocation& invocation = client.invocation();
  if (!invocation.environment().is_interactive()) return {};
  form.emplace_back("dry-run", "true");
  const JsonReply reply = client.Post("/min-replicas", std::move(form));
  if (!reply) return std::unexpected(reply.error());
  std::ostream& err = invocation.environment().err;  // Standard output may be redirected.
  const std::uint64_t count = PrintMinimumPlan(*reply, err);
  if (count == 0 ||
      invocation.Confirm("Raise the minimum, and copy " + FormatCount(count, "shard"), err))
    return {};
  return NewError({false, "not confirmed; nothing was changed", ""});
}

CommandResult RunMinReplicas(Invocation& invocation, const CommandFlags& all_flags,
                             const Arguments& arguments) {
  const auto& flags = OwnFlags<PlacementFlags>(all_flags);
  if (arguments.size() > 1 || (arguments.empty() && flags.is_for_inherited)) {
    return JobUsageError("expected one number, or default");
  }
  if (flags.is_for_inherited && !flags.database.empty()) {
    return JobUsageError("-inherited excludes -db");
  }
  JobClient client(invocation);
  if (arguments.empty()) return ListMinReplicas(client, flags);
  FormFields form = {{"replicas", arguments.front()}};
  if (!flags.database.empty()) form.emplace_back("db", flags.database);
  if (flags.is_for_inherited) form.emplace_back("inherited", "true");
  if (flags.is_dry_run) {
    form.emplace_back("dry-run", "true");
  } else if (!all_flags.yes) {
    if (CommandResult agreed = ConfirmMinimum(client, form); !agreed) return agreed;
  }
  const JsonReply reply = client.Post("/min-replicas", std::move(form));
  if (!reply) return std::unexpected(reply.error());
  invocation.SetAnswer(boost::json::serialize(*reply));
  if (flags.is_for_inherited && !http::JsonFlag(*reply, "stored")) {
    invocation.out() << "Nothing was changed: no database has an inherited exception\n";
    return {};
  }
  std::string subject = "The minimum of replicas";
  std::uint64_t minimum = http::JsonNumber(*reply, "min-replicas");
  const std::vector<boost::json::object> databases = http::JsonObjects(*reply, "databases");
  if (flags.is_for_inherited) {
    subject += " of the databases with an inherited exception";
    minimum = ParseUnsigned(arguments.front()).value_or(minimum);
  } else if (!flags.database.empty() && !databases.empty()) {
    subject += " of database " + flags.database;
    minimum = http::JsonNumber(databases.front(), "min-replicas");
  }
  PrintWrapped(subject + (flags.is_dry_run ? " would be " : " is ") + std::to_string(minimum),
               invocation.out());
  if (minimum == 1) {
    PrintWrapped(
        "Note: with one replica, a lost disk loses points; `rebalance` removes the replicas that "
        "no policy asks for",
        invocation.out());
  } else if (reply->contains("plan")) {
    if (PrintMinimumPlan(*reply, invocation.out()) == 0)
      invocation.out() << "No shard would be copied\n";
  } else if (http::JsonFlag(*reply, "stored")) {
    PrintWrapped("Note: if existing shards have fewer, the leader adds them; see `jobs`",
                 invocation.out());
  }
  if (flags.is_dry_run) invocation.out() << "Dry run: nothing was changed\n";
  return {};
}

}  // namespace

Command MinReplicasCommand() {
  return {
      .name = "min-replicas",
      .arguments = "[<number>|default]",
      .summary = "show or set how many replicas each shard has at least",
      .flags = {{"db", "name", "only this database, as an exception",
                 OwnFlag<&PlacementFlags::database>},
                {"dry-run", "", "change nothing", OwnFlag<&PlacementFlags::is_dry_run>},
                {"inherited", "", "all databases that an upgrade or import has left one replica",
                 OwnFlag<&PlacementFlags::is_for_inherited>},
                {"y", "", "on a terminal, do not ask before shards are copied",
                 &CommandFlags::yes}},
      .run = RunMinReplicas,
      .is_ours = true,
      .refuses_empty_values = true};
}

Command PlacementCommand() {
  return {.name = "placement",
          .arguments = "[together|spread|default]",
          .summary = "show or set whether databases are kept together",
          .flags = {{"db", "name", "only this database, instead of the cluster's default",
                     OwnFlag<&PlacementFlags::database>},
                    {"dry-run", "", "change nothing", OwnFlag<&PlacementFlags::is_dry_run>},
                    {"force", "", "spread even if a data node has no gateway",
                     OwnFlag<&PlacementFlags::is_forced>},
                    {"if-new", "", "only in a cluster without rules and databases",
                     OwnFlag<&PlacementFlags::only_if_new>},
                    {"on", "nodes", "the homes: TCP addresses or ids, between commas",
                     OwnFlag<&PlacementFlags::homes>}},
          .run = RunPlacement,
          .is_ours = true,
          .refuses_empty_values = true};
}

}  // namespace almanac::ctl
