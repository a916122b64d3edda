// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl transfer-leader [httpAddr]: another meta node leads. Not in the original.
#include "ctl/commands/definitions.h"
#include "ctl/dry_run/plans.h"
#include "ctl/json_answers.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

CommandResult TransferLeader(Invocation& invocation, const CommandFlags& /*flags*/,
                             const Arguments& arguments) {
  const std::string to = arguments.empty() ? "" : arguments[0];
  const auto body = invocation.Post(kCluster, "/transfer-leader", {{"addr", to}}, 200);
  if (!body) return NewError(Failed(invocation, body.error()).error());
  const auto leader = ParseNode(*body);
  if (!leader) return NewError(OperationError(leader.error().message).error());
  std::string text = "Meta node " + leader->address + " leads";
  JsonObject fields;
  fields.Number("id", leader->id).Text("addr", leader->address);
  if (http::JsonFlag(http::ParseJsonObject(*body), "tie-breaker")) {
    text +=
        ", but this will not last: it is a tie-breaker, and transfers leadership as soon as "
        "another server can take it";
    fields.Flag("tie-breaker", true);
  }
  invocation.Report(text, fields);
  return {};
}

CommandResult CheckTransferLeader(const Invocation& invocation, const CommandFlags& flags,
                                  const Arguments& arguments) {
  const CommandResult checked = CheckOptionalMetaAddress(invocation, flags, arguments);
  return checked ? checked : CommandResult(NewError(checked.error()));
}

}  // namespace

Command TransferLeaderCommand() {
  static constexpr Change kChange{.check = CheckTransferLeader, .plan = PlanTransferLeader};
  return {.name = "transfer-leader",
          .arguments = "[httpAddr]",
          .summary = "make another meta node the leader (default: the most up-to-date one)",
          .run = TransferLeader,
          .change = &kChange,
          .is_ours = true};
}

}  // namespace almanac::ctl
