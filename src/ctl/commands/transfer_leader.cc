// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl transfer-leader [httpAddr]: another meta node leads. Not in the original.
#include "ctl/commands.h"
#include "ctl/json_answers.h"

namespace almanac::ctl {

CommandResult TransferLeader(Invocation& invocation, const CommandFlags& /*flags*/,
                             const Arguments& arguments) {
  const std::string to = arguments.empty() ? "" : arguments[0];
  const auto body =
      invocation.Post(invocation.flags().bind, "/transfer-leader", {{"addr", to}}, 200);
  if (!body) return NewError(Failed(invocation, body.error()).value());
  const auto leader = ParseNode(*body);
  if (!leader) return NewError(OperationError(leader.error().message).value());
  invocation.Report("Meta node " + leader->address + " leads",
                    JsonObject().Number("id", leader->id).Text("addr", leader->address));
  return {};
}

}  // namespace almanac::ctl
