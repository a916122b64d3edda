// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/command_line/help.h"

#include <algorithm>
#include <string>

#include "base/check.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kRepairChoices =
    "Which repair do I need?\n"
    "  Use heal when a shard has too few replicas, or status reports one that lacks points.\n"
    "  Use entropy repair to merge the replicas of a shard now, whatever status reports.\n"
    "  Use rebalance after you add a data node or change a replication factor.\n"
    "  Use strays when a data node holds copies of shards that it does not own.\n";

}  // namespace

const std::vector<CommandGroup>& CommandGroups() {
  static const std::vector<CommandGroup> groups = {
      {"Check the cluster",
       {"status", "show", "show-shards", "usage", "events", "watch", "health", "raft", "leases"}},
      {"Repair and balance shards",
       {"heal", "entropy", "rebalance", "placement", "strays", "jobs", "clear-full",
        "give-up-shards"}},
      {"Reboot or upgrade a host", {"maintenance"}},
      {"Back up and restore", {"backup", "restore"}},
      {"Change data nodes", {"add-data", "drain", "remove-data", "update-data", "node-labels"}},
      {"Change meta nodes", {"add-meta", "remove-meta", "transfer-leader", "join", "leave"}},
      {"Place shards by hand",
       {"move-shard", "copy-shard", "remove-shard", "copy-shard-status", "kill-copy-shard",
        "truncate-shards"}},
      {"Control access", {"user", "role", "token"}},
      {"Set up", {"config", "check-config", "completion", "manual", "version"}}};
  return groups;
}

const Command* FindCommand(std::string_view name) {
  const auto& commands = Commands();
  const auto found = std::ranges::find(commands, name, &Command::name);
  return found == commands.end() ? nullptr : &*found;
}

void PrintUsage(const Environment& environment) {
  std::ostream& out = environment.out;
  out << "Usage: " << environment.program << " [flags] <command> [command flags] [arguments]\n";
  for (const CommandGroup& group : CommandGroups()) {
    out << "\n" << group.title << ":\n";
    for (const std::string_view name : group.names) {
      const Command* command = FindCommand(name);
      CHECK(command != nullptr);
      PrintHelpLine(std::string(name) + (command->arguments.empty() ? "" : " ") +
                        std::string(command->arguments),
                    command->summary, out);
    }
  }
  PrintHelpLine("help [command]", "print this help, or the help for one command", out);
  out << "\n" << kRepairChoices << "\nThe flags are:\n\n";
  PrintFlags(GlobalFlagTable(), out);
  out << "\nEach flag has a variable, such as INFLUXD_CTL_BIND_TLS for -bind-tls; \"config\" shows "
         "the settings.\nMost commands also take -o json; \"help <command>\" lists the flags of a "
         "command.\n";
}

void PrintCommandUsage(const Command& command, const Environment& environment, std::ostream& out) {
  out << "Usage: " << environment.program << " " << command.name
      << (command.flags.empty() ? "" : " [flags]") << (command.arguments.empty() ? "" : " ")
      << command.arguments << "\n\n  " << command.summary << "\n";
  if (command.flags.empty()) return;
  out << "\nThe flags are:\n\n";
  PrintFlags(command.flags, out);
}

}  // namespace almanac::ctl
