// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl add-data, remove-data, update-data: data nodes by their TCP address.
#include "ctl/commands.h"
#include "ctl/json_answers.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

constexpr int kConflict = 409;
constexpr int kInternalError = 500;

/// The node that the server answers with.
tl::expected<ShownNode, CommandError> PostForNode(Invocation& invocation, std::string path,
                                                  FormFields form, const std::string& address) {
  Question question{"POST", invocation.flags().bind, std::move(path), std::move(form), 200};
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

/// Whether the node is off the list although its removal failed: one that can't be told to leave is
/// an error, as recorded. Without a leader the list is empty.
bool IsOut(Invocation& invocation, const Refusal& refusal, const std::string& address) {
  if (refusal.status != kInternalError) return false;
  const auto survey = Look(invocation, refusal.node);
  return survey && !survey->cluster.meta.empty() && survey->FindData(address) == nullptr;
}

}  // namespace

tl::unexpected<CommandError> FailedToRemoveData(Invocation& invocation, const Refusal& refusal,
                                                const std::string& address) {
  if (!IsOut(invocation, refusal, address)) return Failed(invocation, refusal);
  Refusal removed = refusal;
  removed.message =
      "data node " + address +
      " was removed from the cluster, but did not delete its data: " + refusal.message;
  return Failed(invocation, removed,
                "do not repeat the removal yet; the node may hold points that no other node has: "
                "start it, then run add-data and remove-data to merge them, or else clear its "
                "directories before you reuse it");
}

CommandResult AddData(Invocation& invocation, const CommandFlags& /*flags*/,
                      const Arguments& arguments) {
  const auto node = PostForNode(invocation, "/add-data", {{"addr", arguments[0]}}, arguments[0]);
  if (!node) return tl::unexpected(node.error());
  invocation.Report("Added data node " + std::to_string(node->id) + " at " + node->tcp_address,
                    FieldsOf(*node));
  return {};
}

CommandResult RemoveData(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments) {
  const std::string& address = arguments[0];
  if (!flags.force) {
    auto checked = CheckCopiesElsewhere(invocation, invocation.flags().bind, address);
    if (!checked) return checked;
  }
  const auto removed =
      PostShardChange(invocation, invocation.flags().bind, "/remove-data",
                      {{"addr", address}, {"force", flags.force ? "true" : "false"}});
  if (!removed && removed.error().status == kConflict) {
    return Failed(invocation, removed.error(),
                  "list the owners: " + invocation.Run(invocation.flags().bind, "show-shards"));
  }
  if (!removed) return FailedToRemoveData(invocation, removed.error(), address);
  invocation.Report("Removed data node at " + address, JsonObject().Text("tcpAddr", address));
  // As recorded, it is not told: it goes on taking writes that nobody will find.
  if (flags.force && invocation.environment().has_reader && Probe(invocation, address, "data"))
    invocation.Warn(
        address +
        " is still running, so stop it; its files may hold the only copy of some points, "
        "so keep them until you have exported what you need with influx_inspect export");
  return {};
}

CommandResult UpdateData(Invocation& invocation, const CommandFlags& /*flags*/,
                         const Arguments& arguments) {
  // One that has lost its files says that it has not joined, and servers, as the original, let it
  // take a second place: one machine would pass for two.
  const auto survey = Look(invocation, invocation.flags().bind);
  if (survey && survey->FindData(arguments[1]) != nullptr) {
    return OperationError("cannot update data node " + arguments[0] + " to " + arguments[1] + "; " +
                          arguments[1] + " is already part of cluster");
  }
  const auto node =
      PostForNode(invocation, "/update-data",
                  {{"oldAddr", arguments[0]}, {"newAddr", arguments[1]}}, arguments[1]);
  if (!node) return tl::unexpected(node.error());
  invocation.Report("Updated data node " + std::to_string(node->id) + " to " + node->tcp_address,
                    FieldsOf(*node));
  return {};
}

}  // namespace almanac::ctl
