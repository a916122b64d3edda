// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl copy-shard, remove-shard, truncate-shards.
#include "base/go/go_duration.h"
#include "base/numbers.h"
#include "ctl/commands/definitions.h"
#include "ctl/dry_run/plans.h"
#include "ctl/jobs/shard_change.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

std::uint64_t CheckedShardId(const std::string& checked) {
  return ParseUnsigned(checked).value_or(0);
}

CommandResult PostChange(Invocation& invocation, std::string path, FormFields form) {
  const auto body = PostShardChange(invocation, kCluster, std::move(path), std::move(form));
  if (!body) return Failed(invocation, body.error());
  return {};
}

/// Names the cause if one of the two data nodes uses TLS and the other does not.
void ExplainTlsMismatch(const Clock& clock, const std::string& from, const std::string& to,
                        CommandError* error) {
  const http::Listener source = http::Identify(clock, from);
  const http::Listener target = http::Identify(clock, to);
  if (source.service != http::Service::kDataTcp || target.service != http::Service::kDataTcp ||
      source.uses_tls == target.uses_tls) {
    return;
  }
  error->next = (source.uses_tls ? from : to) + " uses TLS, but " + (source.uses_tls ? to : from) +
                " does not; https-enabled in [coordinator] of every data node must match "
                "data-use-tls of the meta nodes";
  error->is_next_quiet = false;
}

CommandResult CopyShard(Invocation& invocation, const CommandFlags& /*flags*/,
                        const Arguments& arguments) {
  const std::string& from = arguments[0];
  const std::string& to = arguments[1];
  const std::string id = std::to_string(CheckedShardId(arguments[2]));
  CommandResult copied =
      PostChange(invocation, "/copy-shard", {{"dest", to}, {"shard", id}, {"src", from}});
  if (!copied && copied.error().status == 500) {
    ExplainTlsMismatch(invocation.environment().clock, from, to, &copied.error());
  }
  if (!copied) return copied;
  invocation.Report("Copied shard " + id + " from " + from + " to " + to,
                    JsonObject()
                        .Number("shard", CheckedShardId(arguments[2]))
                        .Text("src", from)
                        .Text("dest", to));
  return {};
}

CommandResult RemoveShard(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments) {
  const std::string& from = arguments[0];
  const std::string id = std::to_string(CheckedShardId(arguments[1]));
  if (!flags.force) {
    auto checked = CheckCopiesElsewhere(invocation, kCluster, from, CheckedShardId(arguments[1]));
    if (!checked) return checked;
  }
  // Looked at again there, where all removals are known.
  FormFields form = {{"shard", id}, {"src", from}};
  form.emplace_back("force", flags.force ? "true" : "false");
  const CommandResult removed = PostChange(invocation, "/remove-shard", std::move(form));
  if (!removed) return removed;
  invocation.Report("Removed shard " + id + " from " + from,
                    JsonObject().Number("shard", CheckedShardId(arguments[1])).Text("src", from));
  if (flags.force) {
    invocation.Warn(
        "-force has skipped the merge, so any points that only this copy held are lost");
  }
  return {};
}

CommandResult TruncateShards(Invocation& invocation, const CommandFlags& flags,
                             const Arguments& /*arguments*/) {
  const std::string delay = FormatGoDuration(flags.delay);
  // A server that does not know `db` would cut every database.
  if (!flags.database.empty()) {
    const auto plan = PlanTruncateShards(invocation, flags, {});
    if (!plan) return std::unexpected(plan.error());
  }
  const auto truncated = invocation.Send({.method = "POST",
                                          .address = kCluster,
                                          .path = "/truncate-shards",
                                          .form = TruncationForm(flags),
                                          .expected = 204,
                                          .always_warns = true});
  if (!truncated) return Failed(invocation, truncated.error());
  const bool is_unchanged = truncated->headers.Get("Almanac-Unchanged").has_value();
  JsonObject answer;
  answer.Text("delay", delay);
  if (is_unchanged) answer.Flag("unchanged", true);
  invocation.Report(is_unchanged ? "No shard group needs to be truncated." : "Truncated shards.",
                    answer);
  return {};
}

CommandResult CheckShardId(const std::string& text) {
  const auto id = ParseUnsigned(text);
  if (!id) return UsageError("error converting shardID to int: " + text);
  if (*id == 0) return UsageError("shardID must be greater than 0");
  return {};
}

CommandResult CheckCopyShard(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                             const Arguments& arguments) {
  if (auto taken = TakeArguments(
          arguments, {"srcAddr is required", "destAddr is required", "shardID is required"});
      !taken) {
    return taken;
  }
  if (arguments[0] == arguments[1]) return UsageError("destAddr and srcAddr are the same");
  return ThenAddresses(CheckShardId(arguments[2]), arguments, 2, kDataPort);
}

CommandResult CheckRemoveShard(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                               const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"srcAddr is required", "shardID is required"});
      !taken) {
    return taken;
  }
  return ThenAddresses(CheckShardId(arguments[1]), arguments, 1, kDataPort);
}

}  // namespace

Command CopyShardCommand() {
  static constexpr Change kChange{
      .check = CheckCopyShard, .plan = PlanCopyShard, .nodes = {.count = 2}};
  return {.name = "copy-shard",
          .arguments = "<srcAddr> <destAddr> <shardID>",
          .summary = "copy a shard to another data node and make that node an owner",
          .run = CopyShard,
          .change = &kChange};
}

Command RemoveShardCommand() {
  static constexpr Change kChange{.check = CheckRemoveShard,
                                  .plan = PlanRemoveShard,
                                  .nodes = {.count = 1},
                                  .force_loses_points = true};
  return {.name = "remove-shard",
          .arguments = "<srcAddr> <shardID>",
          .summary = "merge a data node's copy of a shard into the other owners, then delete it",
          .flags = {{"force", "", "delete it without a merge, even if it is the only copy",
                     &CommandFlags::force},
                    {"y", "", "with -force on a terminal, do not ask for confirmation",
                     &CommandFlags::yes}},
          .run = RemoveShard,
          .change = &kChange,
          .unrecorded_flags = {"-y"}};
}

Command TruncateShardsCommand() {
  static constexpr Change kChange{.check = CheckNoArguments, .plan = PlanTruncateShards};
  return {
      .name = "truncate-shards",
      .summary = "end the current shard groups, so that later writes go to new ones",
      .flags = {{"db", "name", "only those of this database", &CommandFlags::database},
                {"delay", "duration", "end them this long from now (default 1m0s)",
                 &CommandFlags::delay},
                {"force", "", "also if that changes no owner, or can double the results of a query",
                 &CommandFlags::force}},
      .run = TruncateShards,
      .change = &kChange,
      .unrecorded_flags = {"-db", "-force"},
      .refuses_empty_values = true};
}

}  // namespace almanac::ctl
