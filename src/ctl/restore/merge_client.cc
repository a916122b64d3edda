// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/merge_client.h"

#include <limits>
#include <utility>

#include "ctl/jobs/job_client.h"
#include "ctl/output/table.h"
#include "model/commands.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/response_codec.h"

namespace almanac::ctl {
namespace {

/// Enough for several elections.
constexpr std::chrono::seconds kMergeLeaderPatience{30};
/// The recorded selection is cut to this display width. A column takes at most two bytes, and a
/// server accepts 4096 bytes.
constexpr std::size_t kRecordedSelectionColumnsMax = 1000;

}  // namespace

MergeClient::MergeClient(Invocation& invocation)
    : invocation_(invocation),
      leader_(invocation, {.patience = kMergeLeaderPatience,
                           .is_transient =
                               [](const Refusal& refusal) {
                                 return refusal.status == 0 || refusal.status >= 500;
                               },
                           .is_transient_if_alone =
                               [this](const Refusal& refusal) {
                                 return refusal.status != 0 || has_reached_server_;
                               },
                           .reports_last_failure = true}) {}

MergeClient::Reply<std::string> MergeClient::Ask(const Question& question) {
  Answer answer = leader_.Ask(question);
  if (!answer) {
    return Failed(invocation_, answer.error(),
                  answer.error().status == 404
                      ? "this server cannot merge a backup; upgrade every meta node"
                      : "");
  }
  has_reached_server_ = true;
  return std::move(*answer);
}

CommandResult MergeClient::CheckRights() {
  return Ask({"GET", "", "/restores", {}}).map([](const std::string&) {});
}

MergeClient::Reply<model::PublicState> MergeClient::ReadMetadata() {
  const auto body = Ask({"GET", "", "/?index=0&consistent=true", {}});
  if (!body) return tl::unexpected(body.error());
  auto state = wire::DecodeData(*body);
  if (!state) return OperationError("the response is not metadata: " + state.error().message);
  return std::move(*state);
}

MergeClient::Reply<std::map<ShardId, std::uint64_t>> MergeClient::FindJobs(
    const std::set<ShardId>& shards) {
  JobClient jobs(invocation_);
  const JsonReply list = jobs.Get("/jobs");
  if (!list) return tl::unexpected(list.error());
  std::map<ShardId, std::uint64_t> holders;
  for (const boost::json::object& listed : http::JsonObjects(*list, "jobs")) {
    // Comparisons are ignored: they change no copy, and the leader can start one at any time.
    if (!http::JsonText(listed, "finished").empty() ||
        http::JsonText(listed, "kind") == "compare") {
      continue;
    }
    const std::uint64_t id = http::JsonNumber(listed, "id");
    const JsonReply job = jobs.GetJob(id, "all", std::numeric_limits<std::size_t>::max());
    if (!job) return tl::unexpected(job.error());
    for (const boost::json::object& task : http::JsonObjects(*job, "tasks")) {
      const ShardId shard(http::JsonNumber(task, "shard"));
      const std::string state = http::JsonText(task, "state");
      if (shards.contains(shard) && (state == "queued" || state == "running")) holders[shard] = id;
    }
  }
  return holders;
}

CommandResult MergeClient::CreateGroup(const std::string& database, const std::string& policy,
                                       model::UnixNanos time) {
  Question question{"POST", "", "/execute", {}};
  question.body = wire::EncodeCommand(model::CreateShardGroup{database, policy, time});
  const auto body = Ask(question);
  if (!body) return tl::unexpected(body.error());
  const auto response = wire::DecodeResponse(*body);
  if (response && !response->error) return {};
  return OperationError("cannot create a shard group in " + database + "." + policy + ": " +
                        (response ? response->error.value_or("") : response.error().message));
}

CommandResult MergeClient::Record(const MergeRecord& record) {
  const Question question{
      "POST",
      "",
      "/merges",
      {{"database", record.database},
       {"backup", record.backup},
       {"selection", CutToColumns(record.selection, kRecordedSelectionColumnsMax)},
       {"finished", record.is_finished ? "true" : "false"},
       {"values", std::to_string(record.values)},
       {"rejected", std::to_string(record.rejected)}},
      204};
  return Ask(question).map([](const std::string&) {});
}

}  // namespace almanac::ctl
