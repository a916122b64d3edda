// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/merge_client.h"

#include <limits>
#include <utility>

#include "ctl/output/table.h"
#include "model/commands.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/response_codec.h"

namespace almanac::ctl {
namespace {

/// How long a request is retried without a leader. This is enough for several elections.
constexpr std::chrono::seconds kMergeLeaderTimeout{30};
/// The recorded selection is cut to this display width. A column takes at most two bytes, and a
/// server accepts 4096 bytes.
constexpr std::size_t kRecordedSelectionColumnsMax = 1000;

}  // namespace

MergeClient::MergeClient(Invocation& invocation) : invocation_(invocation) {}

MergeClient::Reply<std::string> MergeClient::Ask(const Question& question) {
  Answer answer = invocation_.Ask(Repeatable(question, kMergeLeaderTimeout));
  if (!answer) return Failed(invocation_, answer.error());
  return std::move(*answer);
}

CommandResult MergeClient::CheckRights() {
  return Ask({"GET", "", "/restores", {}}).transform([](const std::string&) {});
}

MergeClient::Reply<model::PublicState> MergeClient::ReadMetadata() {
  const auto body = Ask({"GET", "", "/?index=0&consistent=true", {}});
  if (!body) return std::unexpected(body.error());
  auto state = wire::DecodeData(*body);
  if (!state) return OperationError("the response is not metadata: " + state.error().message);
  return std::move(*state);
}

CommandResult MergeClient::CreateGroup(const std::string& database, const std::string& policy,
                                       model::UnixNanos time) {
  Question question{"POST", "", "/execute", {}};
  question.body = wire::EncodeCommand(model::CreateShardGroup{database, policy, time});
  const auto body = Ask(question);
  if (!body) return std::unexpected(body.error());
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
  return Ask(question).transform([](const std::string&) {});
}

}  // namespace almanac::ctl
