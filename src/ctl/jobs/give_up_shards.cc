// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/jobs/give_up_shards.h"

#include <ostream>
#include <string>
#include <vector>

#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "ctl/jobs/job_steps.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

void PrintLostShards(const std::vector<boost::json::object>& shards, std::ostream& out) {
  std::vector<TableRow> rows = {{"Shard", "Database", "Start", "End"}};
  for (const boost::json::object& shard : shards) {
    rows.push_back({NumberText(shard, "shard"),
                    http::JsonText(shard, "database") + "." + http::JsonText(shard, "policy"),
                    http::JsonText(shard, "start"), http::JsonText(shard, "end")});
  }
  PrintSpaceTable(rows, out);
}

}  // namespace

CommandResult RunGiveUpShards(JobClient& client, const CommandFlags& flags,
                              const Arguments& words) {
  if (flags.all != words.empty()) return JobUsageError("give either shard ids or -all");
  if (auto valid = CheckShardIds(words); !valid) return valid;
  std::string ids = FormatList(words, ",");
  Invocation& invocation = client.invocation();
  JsonReply reply =
      client.Post("/give-up-shards",
                  {{flags.all ? "all" : "shards", flags.all ? "true" : ids}, {"dry-run", "true"}});
  if (!reply) return std::unexpected(reply.error());
  const std::vector<boost::json::object> shards = http::JsonObjects(*reply, "shards");
  if (shards.empty() || flags.dry_run) {
    invocation.SetAnswer(boost::json::serialize(*reply));
    if (!shards.empty()) PrintLostShards(shards, invocation.out());
    invocation.out() << (shards.empty() ? "Nothing to do: no shard is lost\n"
                                        : "Dry run: nothing was changed\n");
    return {};
  }
  // The list goes to standard error with the question, because standard output may be redirected.
  const bool asks = !flags.yes && invocation.environment().is_interactive();
  PrintLostShards(shards, asks ? invocation.err() : invocation.out());
  if (asks && !invocation.Confirm("Give up the lost points of these shards?", invocation.err())) {
    return NewError({false, "not confirmed; nothing was changed", ""});
  }
  // Give up only the shards that were shown, even if more have been lost since.
  ids.clear();
  for (const auto& shard : shards) ids += (ids.empty() ? "" : ",") + NumberText(shard, "shard");
  reply = client.Post("/give-up-shards", {{"shards", ids}});
  if (!reply) return std::unexpected(reply.error());
  invocation.SetAnswer(boost::json::serialize(*reply));
  invocation.out() << "Gave up " << FormatCount(shards.size(), "shard")
                   << "; no file was deleted\n";
  return {};
}

}  // namespace almanac::ctl
