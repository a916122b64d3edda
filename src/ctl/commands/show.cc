// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl show: the nodes of the cluster, as the server behind -bind knows them.
#include <ostream>
#include <string>

#include "ctl/commands/census.h"
#include "ctl/commands/definitions.h"
#include "ctl/json_answers.h"
#include "ctl/lost_quorum.h"
#include "ctl/output/table.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

void PrintNodes(std::string_view title, const std::vector<ShownNode>& nodes, bool meta,
                std::ostream& out) {
  std::vector<TableRow> rows = {{"ID", "TCP Address", "Version"}};
  for (const ShownNode& node : nodes) {
    // The column is named for data nodes; meta nodes stand there with their HTTP address, as in the
    // original.
    rows.push_back({std::to_string(node.id), meta ? node.address : node.tcp_address, node.version});
  }
  out << title << "\n==========\n";
  PrintTabTable(rows, out);
}

CommandResult Show(Invocation& invocation, const CommandFlags& flags, const Arguments& arguments) {
  if (!arguments.empty()) return ExtraArguments(arguments);
  if (flags.verbose && invocation.uses_admin()) {
    return UsageError("-v asks a meta node; use -bind instead of -admin");
  }
  const auto body = invocation.uses_admin() ? invocation.Get(invocation.flags().admin, "/show")
                                            : invocation.Ask(NodesQuestion(kCluster));
  if (!body) return Failed(invocation, body.error());
  const auto cluster = ParseCluster(*body);
  if (!cluster) return OperationError(cluster.error().message);
  if (cluster->meta.empty() && !invocation.uses_admin()) {
    const bool was_leaderless = invocation.route().has_waited_in_vain;
    if (auto led = CheckIsLed(invocation); !led) return led;
    if (was_leaderless) return OperationError(invocation.flags().bind + " had no leader; retry");
  }
  invocation.SetAnswer(*body);
  if (!flags.verbose) {
    PrintNodes("Data Nodes", cluster->data, false, invocation.out());
  } else if (auto printed = PrintDataNodeStates(invocation, *body, cluster->data); !printed) {
    return printed;
  }
  invocation.out() << "\n";
  PrintNodes("Meta Nodes", cluster->meta, true, invocation.out());
  return {};
}

}  // namespace

Command ShowCommand() {
  return {
      .name = "show",
      .summary = "show the nodes of the cluster",
      .flags = {{"v", "", "also show each data node's state, last contact, shards, size and labels",
                 &CommandFlags::verbose}},
      .run = Show,
      .asks = Asks::kMetaNodeOrAdmin,
      .unrecorded_flags = {"-v"}};
}

}  // namespace almanac::ctl
