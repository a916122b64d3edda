// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl add-meta <httpAddr>: adds a meta node to the cluster of -bind.
#include <ostream>

#include "ctl/commands.h"
#include "ctl/json_answers.h"

namespace almanac::ctl {

CommandResult AddMeta(Invocation& invocation, const CommandFlags& /*flags*/,
                      const Arguments& arguments) {
  const auto body =
      invocation.Post(invocation.flags().bind, "/join", {{"addr", arguments[0]}}, 200);
  if (!body) return FailedToAdd(invocation, body.error(), arguments[0], http::Service::kMeta);
  const auto node = ParseNode(*body);
  if (!node) return OperationError(node.error().message);
  invocation.Report("Added meta node " + std::to_string(node->id) + " at " + node->address,
                    JsonObject().Number("id", node->id).Text("addr", node->address));
  return {};
}

}  // namespace almanac::ctl
