// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl join [httpAddr]: brings the nodes of this machine into the cluster of a meta node.
#include <ostream>

#include "ctl/commands/definitions.h"
#include "ctl/commands/local_nodes.h"
#include "ctl/dry_run/plans.h"
#include "ctl/json_answers.h"

namespace almanac::ctl {
namespace {

/// How one kind of node is looked for, added and talked about.
struct NodeKind {
  std::string_view type;
  std::string_view process;
  std::string_view port;
  std::string_view route;
  std::string_view command;
  std::string_view placeholder;
};
constexpr NodeKind kMeta{"meta", "influxd-meta", "8091", "/join", "add-meta", "<metaAddr:port>"};
constexpr NodeKind kData{"data", "influxd", "8088", "/add-data", "add-data", "<dataAddr:port>"};

void ExplainUnreachable(Invocation& invocation, const std::string& target, const Refusal& error) {
  invocation.err() << "\nUnable to connect to " << target
                   << "\n\n  operation timed out with error: " << error.message
                   << "\n\nCommon problems:\n\n"
                      "  * Make sure the address (host and port) are for a meta node\n"
                      "  * Verify a meta node is listening on "
                   << target << "\n  * Verify this host can connect to " << target
                   << " using TCP\n";
}

/// `error` is empty where there is no such node.
void Explain(Invocation& invocation, const NodeKind& kind, const std::string& node,
             const std::string& target, const std::string& error) {
  std::ostream& out = invocation.out();
  std::ostream& err = invocation.err();
  if (error.empty()) {
    out << "No " << kind.type << " node found on " << node << "!\n\n";
  } else {
    err << "Failed to add " << kind.type << " node " << node
        << "!\n\n  Reason:\n\n    operation exited with error: " << error << "\n\n";
  }
  out << "  If a " << kind.type
      << " node is running on this host,\n"
         "  you may need to add it manually using the following command:\n\n"
         "  influxd-ctl -bind "
      << target << " " << kind.command << " " << kind.placeholder << "\n\n";
  err << "  Common problems:\n\n    * The " << kind.process
      << " process is using a non-standard port (default " << kind.port << ")\n    * The "
      << kind.process << " process it not running.  Check the logs for startup errors\n\n";
}

/// The node as it was added, or why it was not.
using Added = std::expected<ShownNode, std::string>;

Added Add(Invocation& invocation, const NodeKind& kind, const std::string& node,
          const std::string& target, bool verbose) {
  if (const auto found = FindNode(invocation, node, kind.type); !found || !*found) {
    if (verbose) Explain(invocation, kind, node, target, "");
    return std::unexpected("no " + std::string(kind.type) + " node found on " + node);
  }
  const auto body = invocation.Post(target, std::string(kind.route), {{"addr", node}}, 200);
  const auto added =
      body ? ParseNode(*body) : Result<ShownNode>(std::unexpected(ErrorOf(body.error())));
  if (added) return *added;
  if (verbose) Explain(invocation, kind, node, target, added.error().message);
  return std::unexpected(added.error().message);
}

boost::json::object ToJson(const Added& added) {
  if (!added) return JsonObject().Text("not_added", added.error()).json();
  return JsonObject()
      .Number("id", added->id)
      .TextIfAny("addr", added->address)
      .TextIfAny("tcpAddr", added->tcp_address)
      .json();
}

void Summarize(std::ostream& out, const Added& meta, const Added& data, const std::string& target) {
  constexpr std::string_view kHint = "Run with -v to see more information\n";
  if (!meta && !data) {
    out << "Failed to join cluster.  " << kHint;
    return;
  }
  const bool is_first = meta && meta->id == 1;
  out << (is_first ? "Successfully created cluster\n\n" : "Successfully joined cluster\n\n");
  if (meta) {
    out << "  * Added meta node " << meta->id << " at " << meta->address << "\n";
  } else {
    out << "  * No meta node added.  " << kHint;
  }
  if (data) {
    out << "  * Added data node " << data->id << " at " << data->tcp_address << "\n";
  } else {
    out << "  * No data node added.  " << kHint;
  }
  if (is_first) {
    out << "\n  To join additional nodes to this cluster, run the following command:\n\n"
           "  influxd-ctl join "
        << target << "\n";
  }
}

/// With -o json a node that was not added is an error; the original ends with 0.
CommandResult Conclude(Invocation& invocation, const Added& meta, const Added& data) {
  if (!meta && !data && invocation.output() == Output::kText) return {};
  invocation.SetAnswer(JsonObject()
                           .Text("command", "join")
                           .Put("meta", ToJson(meta))
                           .Put("data", ToJson(data))
                           .ToString());
  if (meta || data) return {};
  return NewError(CommandError{false, "neither node joined: " + meta.error() + "; " + data.error(),
                               "add each node by its address with add-meta or add-data"});
}

CommandResult Join(Invocation& invocation, const CommandFlags& flags, const Arguments& arguments) {
  const std::string target = JoinTarget(arguments);
  std::ostream& out = invocation.out();
  out.setf(std::ios::unitbuf);  // Each step may take its time, or be the last one seen.
  out << "Joining meta node at " << target << "\n";
  const auto body = invocation.Get(target, "/status");
  if (!body && http::IsWrongPort(body.error().found.service, http::Service::kMeta)) {
    return Failed(invocation, body.error());
  }
  if (!body) {
    ExplainUnreachable(invocation, target, body.error());
    if (invocation.output() == Output::kJson) return Failed(invocation, body.error());
    return {};
  }
  const auto status = ParseStatus(*body);
  if (!status) return OperationError(status.error().message);
  if (status->node_type != "meta") {
    CommandError error{false, target + " is not a meta node",
                       "use the HTTP port of a meta node (default 8091)"};
    error.is_next_quiet = true;
    return std::unexpected(std::move(error));
  }
  const std::string meta_address = LocalMetaAddress(invocation);
  const std::string data_address = LocalDataAddress(invocation);
  out << "Searching for meta node on " << meta_address << "...\n"
      << "Searching for data node on " << data_address << "...\n\n";
  const auto meta = Add(invocation, kMeta, meta_address, target, flags.verbose);
  const auto data = Add(invocation, kData, data_address, target, flags.verbose);
  Summarize(out, meta, data, target);
  return Conclude(invocation, meta, data);
}

std::string FindJoinedServer(Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                             const Arguments& arguments) {
  return JoinTarget(arguments);
}

}  // namespace

Command JoinCommand() {
  static constexpr Change kChange{
      .check = CheckOptionalMetaAddress, .plan = PlanJoin, .find_server = FindJoinedServer};
  return {
      .name = "join",
      .arguments = "[httpAddr]",
      .summary =
          "join the nodes of this machine to the cluster of a meta node (default localhost:8091)",
      .flags = {{"v", "", "explain why a node was not added", &CommandFlags::verbose}},
      .run = Join,
      .change = &kChange,
      .unrecorded_flags = {"-p"}};
}

}  // namespace almanac::ctl
