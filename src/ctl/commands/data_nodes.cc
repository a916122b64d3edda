// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl add-data, remove-data, update-data: data nodes by their TCP address.
#include "ctl/commands/definitions.h"
#include "ctl/dry_run/plans.h"
#include "ctl/jobs/shard_change.h"
#include "ctl/json_answers.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

constexpr int kConflict = 409;

/// The node that the server answers with.
std::expected<ShownNode, CommandError> PostForNode(Invocation& invocation, std::string path,
                                                   FormFields form, const std::string& address) {
  Question question{"POST", kCluster, std::move(path), std::move(form), 200};
  question.always_warns = true;
  const auto body = invocation.Ask(question);
  if (!body) return FailedToAdd(invocation, body.error(), address, http::Service::kDataTcp);
  auto node = ParseNode(*body);
  if (!node) return OperationError(node.error().message);
  return std::move(*node);
}

JsonObject FieldsOf(const ShownNode& node) {
  return JsonObject().Number("id", node.id).Text("tcpAddr", node.tcp_address);
}

CommandResult AddData(Invocation& invocation, const CommandFlags& /*flags*/,
                      const Arguments& arguments) {
  const auto node = PostForNode(invocation, "/add-data", {{"addr", arguments[0]}}, arguments[0]);
  if (!node) return std::unexpected(node.error());
  invocation.Report("Added data node " + std::to_string(node->id) + " at " + node->tcp_address,
                    FieldsOf(*node));
  return {};
}

CommandResult RemoveData(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments) {
  const std::string& address = arguments[0];
  if (!flags.force) {
    auto checked = CheckCopiesElsewhere(invocation, kCluster, address);
    if (!checked) return checked;
  }
  const auto removed =
      PostShardChange(invocation, kCluster, "/remove-data",
                      {{"addr", address}, {"force", flags.force ? "true" : "false"}});
  if (!removed && removed.error().status == kConflict) {
    return Failed(invocation, removed.error(),
                  "list the owners: " + invocation.Run(invocation.flags().bind, "show-shards"));
  }
  if (!removed) return FailedToRemoveData(invocation, removed.error(), address);
  invocation.Report("Removed data node at " + address, JsonObject().Text("tcpAddr", address));
  if (!flags.force) return {};
  invocation.Warn("-force has skipped the merge, so the cluster lacks any points that only " +
                  address + " holds, and any writes that it had not delivered yet");
  // The node is not told of its removal, and continues to accept writes.
  if (Probe(invocation, address, "data")) {
    invocation.Warn(
        address +
        " is still running, so stop it; its files may hold the only copy of some points, "
        "so keep them until you have exported what you need with influx_inspect export");
  }
  return {};
}

CommandResult UpdateData(Invocation& invocation, const CommandFlags& /*flags*/,
                         const Arguments& arguments) {
  // One that has lost its files says that it has not joined, and servers, as the original, let it
  // take a second place: one machine would pass for two.
  const auto survey = Look(invocation, kCluster);
  if (survey && survey->FindData(arguments[1]) != nullptr) {
    return OperationError("cannot update data node " + arguments[0] + " to " + arguments[1] + "; " +
                          arguments[1] + " is already part of cluster");
  }
  const auto node =
      PostForNode(invocation, "/update-data",
                  {{"oldAddr", arguments[0]}, {"newAddr", arguments[1]}}, arguments[1]);
  if (!node) return std::unexpected(node.error());
  invocation.Report("Updated data node " + std::to_string(node->id) + " to " + node->tcp_address,
                    FieldsOf(*node));
  return {};
}

CommandResult CheckAddData(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                           const Arguments& arguments) {
  return ThenAddresses(TakeArguments(arguments, {"tcpAddr value is empty"}), arguments, 1,
                       kDataPort);
}

CommandResult CheckRemoveData(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                              const Arguments& arguments) {
  return ThenAddresses(TakeArguments(arguments, {"addr value is empty"}), arguments, 1, kDataPort);
}

CommandResult CheckUpdateData(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                              const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"old-addr value is empty", "new-addr value is empty"});
      !taken) {
    return taken;
  }
  if (arguments[0] == arguments[1]) return UsageError("new-addr and old-addr are the same");
  return ThenAddresses({}, arguments, 2, kDataPort);
}

}  // namespace

Command AddDataCommand() {
  static constexpr Change kChange{.check = CheckAddData, .plan = PlanAddData};
  return {.name = "add-data",
          .arguments = "<tcpAddr>",
          .summary = "add a data node to the cluster",
          .run = AddData,
          .change = &kChange,
          .unrecorded_flags = {"-p"}};
}

Command RemoveDataCommand() {
  static constexpr Change kChange{.check = CheckRemoveData,
                                  .plan = PlanRemoveData,
                                  .nodes = {.count = 1, .are_removed = true},
                                  .force_loses_points = true};
  return {.name = "remove-data",
          .arguments = "<tcpAddr>",
          .summary = "remove a data node from the cluster",
          .flags = {{"force", "",
                     "remove it without a merge, even if it is unreachable or has an only copy",
                     &CommandFlags::force},
                    {"y", "", "with -force on a terminal, do not ask for confirmation",
                     &CommandFlags::yes}},
          .run = RemoveData,
          .change = &kChange,
          .unrecorded_flags = {"-y"}};
}

Command UpdateDataCommand() {
  static constexpr Change kChange{
      .check = CheckUpdateData, .plan = PlanUpdateData, .nodes = {.count = 1}};
  return {.name = "update-data",
          .arguments = "<oldTcpAddr> <newTcpAddr>",
          .summary = "replace a data node's address, keeping its id and shards",
          .run = UpdateData,
          .change = &kChange};
}

}  // namespace almanac::ctl
