// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl add-meta <httpAddr>: adds a meta node to the cluster of -bind.
#include <ostream>

#include "ctl/commands/definitions.h"
#include "ctl/dry_run/plans.h"
#include "ctl/json_answers.h"

namespace almanac::ctl {
namespace {

CommandResult AddMeta(Invocation& invocation, const CommandFlags& /*flags*/,
                      const Arguments& arguments) {
  const auto body = invocation.Post(kCluster, "/join", {{"addr", arguments[0]}}, 200);
  if (!body) return FailedToAdd(invocation, body.error(), arguments[0], http::Service::kMeta);
  const auto node = ParseNode(*body);
  if (!node) return OperationError(node.error().message);
  invocation.Report("Added meta node " + std::to_string(node->id) + " at " + node->address,
                    JsonObject().Number("id", node->id).Text("addr", node->address));
  return {};
}

CommandResult CheckAddMeta(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                           const Arguments& arguments) {
  return ThenAddresses(TakeArguments(arguments, {"httpAddr value is empty"}), arguments, 1,
                       kMetaPort);
}

}  // namespace

Command AddMetaCommand() {
  static constexpr Change kChange{.check = CheckAddMeta, .plan = PlanAddMeta};
  return {.name = "add-meta",
          .arguments = "<httpAddr>",
          .summary = "add a meta node to the cluster",
          .run = AddMeta,
          .change = &kChange};
}

}  // namespace almanac::ctl
