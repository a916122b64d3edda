// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/command_line/help.h"

#include <algorithm>
#include <array>
#include <string>

#include "base/check.h"
#include "ctl/output/wrapped_text.h"

namespace almanac::ctl {
namespace {

constexpr auto kRepairChoices = std::to_array<std::string_view>(
    {"  Use heal when a shard has too few replicas, or status reports one that lacks points.",
     "  Use entropy repair to merge the replicas of a shard now, whatever status reports.",
     "  Use rebalance after you add a data node or change a replication factor.",
     "  Use strays when a data node holds copies of shards that it does not own."});

/// Each begins with the name of the command whose help shows it.
constexpr auto kCommandExamples = std::to_array<std::string_view>({
    "add-data data3:8088",
    "add-meta meta3:8091",
    "backup -keep 7 /var/backups/influxdb",
    "backup -verify /var/backups/influxdb",
    "check-config /etc/influxdb/influxdb-meta.conf",
    "copy-shard data1:8088 data3:8088 12",
    "drain data3:8088 -wait 2h",
    "entropy show",
    "entropy repair 12 -wait 1h",
    "events -db telegraf -since 24h",
    "give-up-shards -dry-run 12 13",
    "heal -dry-run",
    "heal -y -wait 2h",
    "health -bind meta2:8091",
    "jobs show 7 -wait 2h",
    "jobs cancel 7",
    "maintenance start data1:8088 -for 4h",
    "maintenance end data1:8088",
    "min-replicas 1 -db scratch",
    "move-shard data1:8088 data3:8088 12 -wait 1h",
    R"(node-labels set -nodeid 4 -labels '{"capacity":"2TiB"}')",
    "placement together",
    "placement spread -db telegraf",
    "rebalance -dry-run",
    "rebalance -y -wait 2h",
    "recompute -dry-run",
    "recompute -db telegraf -start 2h",
    "remove-data -dry-run data3:8088",
    "remove-meta meta3:8091",
    "remove-meta -force -tcpAddr meta3:8089 meta3:8091",
    "remove-shard data1:8088 12",
    "restore -list /var/backups/influxdb",
    "restore -db telegraf -newdb restored /var/backups/influxdb",
    "role create readers ReadData -db telegraf",
    "role add-users readers bob",
    "show -v",
    "show-shards -m",
    "show-shards -db telegraf",
    "status -bind meta1:8091,meta2:8091,meta3:8091",
    "strays merge data3:8088 12 -wait 1h",
    "transfer-leader meta2:8091",
    "truncate-shards -dry-run",
    "update-data data1:8088 data9:8088",
    "usage -db telegraf",
    "user create bob",
    "user grant bob ReadData WriteData -db telegraf",
});

/// Where the descriptions begin, and where they begin on a terminal below kWideHelpWidth.
constexpr std::size_t kHelpColumn = 48;
constexpr std::size_t kNarrowHelpColumn = 28;
constexpr std::size_t kWideHelpWidth = 120;

/// On a terminal, a term that is too long for its column gets a line of its own.
void PrintHelpLine(const std::string& term, std::string_view description, std::ostream& out) {
  const std::size_t width = TerminalWidth(out);
  const std::size_t column =
      width == 0 || width >= kWideHelpWidth ? kHelpColumn : kNarrowHelpColumn;
  std::string line = "    " + term;
  if (width != 0 && line.size() + 2 > column) {
    PrintFitted(line, out, 8);
    line.clear();
  }
  line.resize(std::max(line.size() + 2, column), ' ');
  PrintFitted(line.append(description), out, column);
}

template <typename Values>
void PrintFlags(const FlagTable<Values>& table, std::ostream& out) {
  out << "\nThe flags are:\n\n";
  for (const FlagSpec<Values>& flag : table) {
    std::string term = "-" + std::string(flag.name);
    if (!flag.value.empty()) term += " <" + std::string(flag.value) + ">";
    PrintHelpLine(term, flag.help, out);
  }
}

/// The lines are not wrapped, so that they can be copied.
void PrintExamples(const Command& command, const std::string& program, std::ostream& out) {
  std::string_view heading = "\nExamples:\n\n";
  for (const std::string_view example : kCommandExamples) {
    if (example.substr(0, example.find(' ')) != command.name) continue;
    out << heading << "  " << program << " " << example << "\n";
    heading = "";
  }
}

}  // namespace

const std::vector<CommandGroup>& CommandGroups() {
  static const std::vector<CommandGroup> groups = {
      {"Check the cluster",
       {"status", "show", "show-shards", "usage", "events", "watch", "health", "raft", "leases"}},
      {"Repair and balance shards",
       {"heal", "entropy", "rebalance", "placement", "min-replicas", "strays", "jobs", "clear-full",
        "give-up-shards", "recompute"}},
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
  out << "\nWhich repair do I need?\n";
  for (const std::string_view choice : kRepairChoices) PrintFitted(choice, out, 4);
  PrintFlags(GlobalFlagTable(), out);
  out << "\n";
  PrintFitted(
      "Each flag has a variable, such as INFLUXD_CTL_BIND_TLS for -bind-tls; \"config\" shows the "
      "settings.",
      out, 0);
  PrintFitted("Most commands also take -o json; \"help <command>\" lists the flags of a command.",
              out, 0);
}

void PrintCommandUsage(const Command& command, const Environment& environment, std::ostream& out) {
  PrintFitted("Usage: " + environment.program + " " + std::string(command.name) +
                  (command.flags.empty() ? "" : " [flags]") +
                  (command.arguments.empty() ? "" : " ") + std::string(command.arguments),
              out, 4);
  out << "\n";
  PrintFitted("  " + std::string(command.summary), out);
  if (!command.flags.empty()) PrintFlags(command.flags, out);
  PrintExamples(command, environment.program, out);
}

}  // namespace almanac::ctl
