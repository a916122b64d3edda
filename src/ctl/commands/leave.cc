// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl leave: takes the nodes of this machine out of their cluster.
#include <ostream>

#include "base/text/shell_word.h"
#include "ctl/commands/definitions.h"
#include "ctl/commands/local_nodes.h"
#include "ctl/dry_run/plans.h"
#include "ctl/jobs/shard_change.h"
#include "ctl/json_answers.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

bool Agrees(Invocation& invocation, const CommandFlags& flags, std::string_view kind,
            const std::string& address) {
  return flags.yes || invocation.Confirm("Remove " + std::string(kind) + " node " + address +
                                         " from the cluster");
}

/// The address of the node that was removed; empty: there was none, or the answer was no.
using Left = std::expected<std::string, CommandError>;

Left PrintFailure(Invocation& invocation, CommandError error) {
  invocation.out() << "  * Operation exited with error: " << error.message << "\n";
  return std::unexpected(std::move(error));
}

Left LeaveAsDataNode(Invocation& invocation, const CommandFlags& flags,
                     const std::string& address) {
  std::ostream& out = invocation.out();
  out << "Searching for data node on " << address << "...\n";
  const auto found = FindNode(invocation, address, "data");
  if (!found) return PrintFailure(invocation, Failed(invocation, found.error()).error());
  const std::optional<ShownStatus>& status = *found;
  if (!status) {
    out << "  * No data node found.\n";
    return "";
  }
  if (status->meta_addresses.empty()) {
    out << "  * Data node at " << address << " is not part of a cluster\n";
    return "";
  }
  const std::string& meta = status->meta_addresses[0];
  if (!Agrees(invocation, flags, "data", address)) return "";
  // Where no data node runs, its port is free for any user of this machine.
  if (const Status may = invocation.MayAuthorize(invocation.flags().bind, meta); !may) {
    return PrintFailure(
        invocation,
        CommandError{false,
                     address + " names " + meta + " as its meta server; no credentials were sent " +
                         "there, since " + may.error().message,
                     "specify a trusted meta node of its cluster with -bind <host:8091>"});
  }
  if (auto checked = CheckCopiesElsewhere(invocation, meta, address); !checked) {
    const bool has_only_copy = checked.error().node.empty();  // Else a server did not answer.
    if (has_only_copy) {
      checked.error().next = "copy the shards with copy-shard first, or discard them: " +
                             invocation.Run(meta, "remove-data -force " + ShellWord(address));
    }
    return PrintFailure(invocation, checked.error());
  }
  const auto removed =
      PostShardChange(invocation, meta, "/remove-data", {{"addr", address}, {"force", "false"}});
  if (!removed) {
    return PrintFailure(invocation,
                        FailedToRemoveData(invocation, removed.error(), address).error());
  }
  out << "Removed " << address << " from the cluster\n";
  return address;
}

Left LeaveAsMetaNode(Invocation& invocation, const CommandFlags& flags,
                     const std::string& address) {
  std::ostream& out = invocation.out();
  out << "Searching for meta node on " << address << "...\n";
  const auto found = FindNode(invocation, address, "meta");
  if (!found) return PrintFailure(invocation, Failed(invocation, found.error()).error());
  const std::optional<ShownStatus>& status = *found;
  if (!status) {
    out << "  * No meta node found.\n";
    return "";
  }
  std::expected<bool, CommandError> is_member = true;
  if (status->leader.empty()) is_member = AwaitLeaderAt(invocation, address);
  if (!is_member) return PrintFailure(invocation, is_member.error());
  if (!*is_member) {
    out << "  * Meta node at " << address << " is not part of a cluster\n";
    return "";
  }
  if (status->peers.size() == 1 && invocation.environment().has_reader) {
    invocation.Warn(
        "this is the only meta node, so removing it deletes all metadata; back up first (" +
        invocation.Run(address, "backup -strategy only-meta <dir>") + ")");
  }
  if (!Agrees(invocation, flags, "meta", address)) return "";
  const auto left = AskToLeave(invocation, address);
  if (!left) return PrintFailure(invocation, Failed(invocation, left.error()).error());
  return address;
}

void SummarizeOne(std::ostream& out, std::string_view kind, const std::string& removed) {
  if (!removed.empty()) {
    out << "  * Removed " << kind << " node " << removed << " from cluster\n";
  } else {
    out << "  * No " << kind << " node removed from cluster\n";
  }
}

void Summarize(Invocation& invocation, const std::string& data, const std::string& meta,
               std::string_view title) {
  const auto quoted = [](const std::string& address) {
    return address.empty() ? boost::json::value() : boost::json::value(address);
  };
  invocation.SetAnswer(JsonObject()
                           .Text("command", "leave")
                           .Put("removed_data", quoted(data))
                           .Put("removed_meta", quoted(meta))
                           .ToString());
  std::ostream& out = invocation.out();
  out << "\n" << title << "\n\n";
  SummarizeOne(out, "data", data);
  SummarizeOne(out, "meta", meta);
}

CommandResult Leave(Invocation& invocation, const CommandFlags& flags,
                    const Arguments& /*arguments*/) {
  invocation.out().setf(std::ios::unitbuf);  // As Join().
  const Left data = LeaveAsDataNode(invocation, flags, LocalDataAddress(invocation));
  // A data node that stays needs its cluster, of which this may be the last meta node. The original
  // goes on, and that is recorded where its cluster knows the node by another name than the host's.
  const bool is_as_recorded = invocation.output() == Output::kText && !data &&
                              data.error().is_next_quiet && data.error().status == 400;
  if (!data && !is_as_recorded) return NewError(data.error());
  const std::string removed_data = data.value_or("");
  const Left meta = LeaveAsMetaNode(invocation, flags, LocalMetaAddress(invocation));
  if (!meta) {
    if (!removed_data.empty())
      Summarize(invocation, removed_data, "", "Only some nodes left the cluster");
    return NewError(meta.error());
  }
  if (removed_data.empty() && meta->empty()) {
    invocation.out() << "No nodes removed from cluster.\n";
    if (invocation.output() == Output::kText) return {};
    return NewError(
        CommandError{false, "no node of this machine was removed",
                     "remove each node by its address with remove-meta or remove-data"});
  }
  Summarize(invocation, removed_data, *meta, "Successfully left cluster");
  return {};
}

/// This machine's meta node, or, where none runs, that of its data node.
std::string FindLeftServer(Invocation& invocation, const CommandFlags& /*flags*/,
                           const Arguments& /*arguments*/) {
  const std::string meta = LocalMetaAddress(invocation);
  if (const auto found = FindNode(invocation, meta, "meta"); found && *found) return meta;
  const auto data = FindNode(invocation, LocalDataAddress(invocation), "data");
  const std::string& bind = invocation.flags().bind;
  if (!data || !*data || (*data)->meta_addresses.empty()) return bind;
  const std::string& named = (*data)->meta_addresses.front();
  return invocation.MayAuthorize(bind, named) ? named : bind;
}

}  // namespace

Command LeaveCommand() {
  static constexpr Change kChange{
      .check = CheckNoArguments, .plan = PlanLeave, .find_server = FindLeftServer};
  return {.name = "leave",
          .summary = "remove this machine's nodes from their cluster",
          .flags = {{"y", "", "do not ask for confirmation", &CommandFlags::yes}},
          .run = Leave,
          .change = &kChange};
}

}  // namespace almanac::ctl
