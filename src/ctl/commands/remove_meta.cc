// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl remove-meta <httpAddr>: takes a meta node out of the cluster; by the meta servers
// themselves, or by the admin service of one of them.
#include <algorithm>

#include "base/numbers.h"
#include "base/text/shell_word.h"
#include "ctl/commands/definitions.h"
#include "ctl/dry_run/plans.h"
#include "ctl/json_answers.h"
#include "ctl/lost_quorum.h"
#include "ctl/survey.h"
#include "http/url.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kRaftAddressRequired = "-tcpAddr is required with -force";

/// What to do about a refusal of the admin service.
std::string NextStep(const Refusal& refusal, const Invocation& invocation,
                     const std::string& address) {
  const std::string program = invocation.environment().program + invocation.Given(kTlsFlags);
  if (refusal.is_outcome_unknown()) {
    return std::string(kMayHaveBeenDone) + invocation.RunHere("show");
  }
  if (refusal.is_wrong_port) return "";
  switch (refusal.status) {
    case 0:
      return "start influxd-meta on that machine, or use another admin service: " + program +
             " -admin <host:8084>" + invocation.Given(kUserFlags) + " remove-meta " + address;
    case 401:
    case 403:
      return "this needs an admin user: " +
             invocation.RunHereAs(" -auth-type basic -user <name> -pwd <password>",
                                  "remove-meta " + address);
    case 404:
      return "to list the nodes, run: " + invocation.RunHere("show");
    case 500:
      // Documented for this text, and answered for others.
      if (refusal.kind != http::ErrorKind::kRemoved) return "";
      return address +
             " is out of the cluster, and deletes its state when it learns that; to delete it now, "
             "run on that machine: curl -X POST " +
             (invocation.flags().bind_tls ? "https://" : "http://") + address + "/remove-meta";
    case 502:
      return "start the node and retry, or, if it is permanently lost: " +
             invocation.RunHere("remove-meta -force " + ShellWord(address));
    default:
      return "";
  }
}

/// By GET, which is what every admin service of this kind understands.
CommandResult RemoveByAdmin(Invocation& invocation, const CommandFlags& flags,
                            const std::string& address) {
  const std::string path = "/remove-meta?metahttp=" + http::Escape(address) +
                           "&force=" + (flags.force ? "true" : "false");
  Question question{"GET", invocation.flags().admin, path, {}, 200};
  question.changes_something = true;
  const auto body = invocation.Ask(question);
  if (!body) {
    auto error = Failed(invocation, body.error()).error();
    // If the service is there but gave no response, the general advice on TLS applies.
    if (body.error().status != 0 || body.error().found.service == http::Service::kNone ||
        body.error().is_outcome_unknown()) {
      error.next = NextStep(body.error(), invocation, address);
    }
    error.is_next_quiet = false;
    return std::unexpected(std::move(error));
  }
  const auto warnings = ParseWarnings(*body);
  if (!warnings) return OperationError(warnings.error().message);
  for (const std::string& warning : *warnings) invocation.Warn(warning);
  return {};
}

/// The node takes itself out; -bind is not used, as in the original.
CommandResult RemoveLive(Invocation& invocation, const std::string& address) {
  const auto body = AskStatus(invocation, address, "meta", kProbePatience);
  if (!body && (body.error().is_wrong_port || body.error().kind == http::ErrorKind::kStarting)) {
    return Failed(invocation, body.error());
  }
  if (!body) {
    return Failed(invocation, body.error(),
                  "if the node is permanently lost: " +
                      invocation.Run("<another:8091>",
                                     "remove-meta -force -tcpAddr <its Raft address> " + address));
  }
  const auto status = ParseStatus(*body);
  if (!status) return OperationError(status.error().message);
  if (status->node_type != "meta") {
    return OperationError(
        http::DescribeWrongPort(address, http::ServiceOf({200, {}, *body}), http::Service::kMeta));
  }
  if (status->leader.empty()) {
    const auto is_member = AwaitLeaderAt(invocation, address);
    if (!is_member) return std::unexpected(is_member.error());
    if (!*is_member) return OperationError(address + " is not part of a cluster");
  }
  if (const auto left = AskToLeave(invocation, address); !left) {
    return Failed(invocation, left.error());
  }
  return {};
}

CommandResult RemoveByForce(Invocation& invocation, const CommandFlags& flags,
                            const std::string& address) {
  const auto removed = invocation.Post(
      kCluster, "/remove",
      {{"force", "true"}, {"httpAddr", address}, {"tcpAddr", flags.tcp_address}}, 204);
  if (removed) return {};
  auto failure = Failed(invocation, removed.error());
  if (removed.error().status != 503) return failure;
  // Scripts get this advice too, because a retry cannot help them.
  if (auto led = CheckIsLed(invocation); !led) {
    failure.error().next = std::move(led.error().message);
    failure.error().is_next_quiet = false;
  }
  return failure;
}

/// What the servers' own list says, before anybody agrees; without one it is left to the removal.
CommandResult CheckByList(Invocation& invocation, const CommandFlags& flags,
                          const std::string& address) {
  const bool has_reader = invocation.environment().has_reader;
  if (!flags.force && !has_reader) return {};
  const auto state = AskState(invocation, flags.force ? kCluster : address);
  if (!state || !state->is_member) return {};
  if (flags.force) {
    // Servers go by the HTTP address alone.
    std::string reason = WhyNotTheSame(*state, address, flags.tcp_address);
    if (!reason.empty()) {
      return std::unexpected(CommandError{
          false, std::move(reason),
          "nothing was changed; give the HTTP and the Raft address of the same server"});
    }
  }
  // Without -force it speaks of itself, whatever name it is called by here.
  const bool is_last =
      state->members.size() == 1 && (!flags.force || state->members[0].http_address == address);
  if (has_reader && is_last) invocation.Warn(kIsLastOne);
  return {};
}

/// The reference's refusal of -force without -tcpAddr, with the command to run instead.
CommandResult RequireRaftAddress(Invocation& invocation, const CommandFlags& flags,
                                 const Arguments& arguments) {
  if (!flags.force || !flags.tcp_address.empty() || invocation.uses_admin()) return {};
  const std::string& address = arguments[0];
  std::string raft = "<its Raft address>";
  const auto survey = Look(invocation, kCluster);
  // Without a leader the list of nodes is empty, but the server still knows its members.
  if (survey && survey->state) {
    const auto& members = survey->state->members;
    const auto member = std::ranges::find(members, address, &ShownMember::http_address);
    if (member != members.end()) raft = member->raft_address;
  } else if (const ShownNode* node = survey ? survey->FindMeta(address) : nullptr) {
    raft = node->tcp_address;
  }
  const std::string& line = invocation.command_line();
  const std::string command = "remove-meta -tcpAddr " + raft + line.substr(line.find(' '));
  return std::unexpected(
      CommandError{true, std::string(kRaftAddressRequired), "run: " + invocation.Repeat(command)});
}

CommandResult RemoveMeta(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments) {
  const std::string& address = arguments[0];
  if (!invocation.uses_admin()) {
    if (auto checked = CheckByList(invocation, flags, address); !checked) return checked;
  }
  const std::string question =
      (flags.force ? "Force remove " : "Remove ") + address + " from the cluster";
  if (!invocation.uses_admin() && !flags.yes && !invocation.Confirm(question)) return {};
  const CommandResult removed = invocation.uses_admin() ? RemoveByAdmin(invocation, flags, address)
                                : flags.force           ? RemoveByForce(invocation, flags, address)
                                                        : RemoveLive(invocation, address);
  if (!removed) return removed;
  invocation.Report("Removed meta node at " + address, JsonObject().Text("addr", address));
  return {};
}

CommandResult CheckRemoveMeta(const Invocation& invocation, const CommandFlags& flags,
                              const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"addr is required"}); !taken) return taken;
  if (!invocation.uses_admin() && flags.force && flags.tcp_address.empty()) {
    const CommandResult valid = CheckAddress(arguments[0], kMetaPort);
    if (valid) return {};  // RequireRaftAddress() refuses it, after a look at the cluster.
    CommandError error{true, std::string(kRaftAddressRequired), valid.error().message};
    error.is_next_quiet = !ParseUnsigned(arguments[0]);
    return std::unexpected(std::move(error));
  }
  if (auto checked = CheckAddress(arguments[0], kMetaPort); !checked) return checked;
  return flags.tcp_address.empty() ? CommandResult() : CheckAddress(flags.tcp_address, kRaftPort);
}

/// Without -force the request goes to the node that is removed.
std::string FindRemovingServer(Invocation& invocation, const CommandFlags& flags,
                               const Arguments& arguments) {
  return flags.force || invocation.uses_admin() ? invocation.flags().bind : arguments[0];
}

}  // namespace

Command RemoveMetaCommand() {
  static constexpr Change kChange{.check = CheckRemoveMeta,
                                  .check_with_servers = RequireRaftAddress,
                                  .plan = PlanRemoveMeta,
                                  .find_server = FindRemovingServer,
                                  .nodes = {.count = 1, .are_meta = true, .are_removed = true}};
  return {.name = "remove-meta",
          .arguments = "<httpAddr>",
          .summary = "remove a meta node from the cluster",
          .flags = {{"force", "", "remove it even if it is unreachable, or the last one in use",
                     &CommandFlags::force},
                    {"tcpAddr", "host:port",
                     "the node's Raft address; required with -force, except with -admin",
                     &CommandFlags::tcp_address},
                    {"y", "", "do not ask for confirmation", &CommandFlags::yes}},
          .run = RemoveMeta,
          .change = &kChange,
          .asks = Asks::kMetaNodeOrAdmin};
}

}  // namespace almanac::ctl
