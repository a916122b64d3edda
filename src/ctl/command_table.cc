// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The rows of the table of subcommands.
#include <algorithm>
#include <array>

#include "ctl/backup/options.h"
#include "ctl/changes.h"
#include "ctl/commands.h"
#include "ctl/commands/access.h"
#include "ctl/jobs/job_commands.h"
#include "ctl/restore/command.h"
#include "ctl/status/command.h"

namespace almanac::ctl {
namespace {

const FlagSpec<CommandFlags> kOutputFlag = {
    "o", "text|json", "output format; json prints one line (default text)", &CommandFlags::output};

const FlagSpec<CommandFlags> kDryRunFlag = {
    "dry-run", "", "show the plan and change nothing; exit 1 if there are problems",
    &CommandFlags::dry_run};
const FlagSpec<CommandFlags> kWaitFlag = {
    "wait", "duration", "wait this long for every reachable meta node to apply the change",
    &CommandFlags::wait};

constexpr std::array kOurCommands = {"user",       "role",   "backup",          "check-config",
                                     "completion", "config", "health",          "leases",
                                     "manual",     "raft",   "transfer-leader", "watch",
                                     "restore",    "events", "version",         "status"};

constexpr std::array kLocalCommands = {"check-config", "completion", "config",
                                       "manual",       "token",      "version"};
constexpr std::array kCommandsWithAdmin = {"remove-meta", "show"};

/// Texts that are for a file or a shell have one form.
bool IsDocument(const Command& command) {
  return command.run == PrintManual || command.run == PrintCompletion;
}

std::vector<Command> MakeCommands() {
  std::vector<Command> commands = {
      {"add-data", "<tcpAddr>", "add a data node to the cluster", {}, AddData, &kAddDataChange},
      {"add-meta", "<httpAddr>", "add a meta node to the cluster", {}, AddMeta, &kAddMetaChange},
      {"backup", "<directory>",
       "save the metadata and the points; exit 3 if a shard may lack points", BackupFlags(),
       Backup},
      {"check-config",
       "<path>",
       "check a configuration file of influxd-meta without starting it",
       {},
       CheckConfig},
      {"completion", "[bash|zsh]", "print a completion script (default bash)", {}, PrintCompletion},
      {"config", "", "show this tool's settings and their sources", {}, ShowConfig},
      {"copy-shard",
       "<srcAddr> <destAddr> <shardID>",
       "copy a shard to another data node and make that node an owner",
       {},
       CopyShard,
       &kCopyShardChange},
      {"events",
       "",
       "show who changed what, oldest first; -o json prints one line per event",
       {{"since", "duration|time",
         "only events of the last 24h, for example, or from an RFC 3339 time on",
         &CommandFlags::since},
        {"database", "name", "only events of this database", &CommandFlags::database},
        {"action", "name", "only events of this action (user.drop) or kind of object (user)",
         &CommandFlags::action},
        {"follow", "", "then print new events, until Ctrl-C", &CommandFlags::follow}},
       ShowEvents},
      {"health", "", "show a meta node's health and advice; exit 0 if it is ready", {}, ShowHealth},
      {"join",
       "[httpAddr]",
       "join the nodes of this machine to the cluster of a meta node (default localhost:8091)",
       {{"v", "", "explain why a node was not added", &CommandFlags::verbose}},
       Join,
       &kJoinChange},
      {"leases",
       "",
       "show each lease and the data node that holds it or held it last",
       {},
       ShowLeases},
      {"leave",
       "",
       "remove this machine's nodes from their cluster",
       {{"y", "", "do not ask for confirmation", &CommandFlags::yes}},
       Leave,
       &kLeaveChange},
      {"manual", "", "print the manual page in roff format", {}, PrintManual},
      {"raft", "", "show the Raft members and their replication lag", {}, ShowRaft},
      {"remove-data",
       "<tcpAddr>",
       "remove a data node from the cluster",
       {{"force", "", "remove it without a merge, even if it is unreachable or has an only copy",
         &CommandFlags::force},
        {"y", "", "with -force on a terminal, do not ask for confirmation", &CommandFlags::yes}},
       RemoveData,
       &kRemoveDataChange},
      {"remove-meta",
       "<httpAddr>",
       "remove a meta node from the cluster",
       {{"force", "", "remove it even if it is unreachable", &CommandFlags::force},
        {"tcpAddr", "host:port",
         "the node's Raft address; required with -force, except with -admin",
         &CommandFlags::tcp_address},
        {"y", "", "do not ask for confirmation", &CommandFlags::yes}},
       RemoveMeta,
       &kRemoveMetaChange},
      {"remove-shard",
       "<srcAddr> <shardID>",
       "merge a data node's copy of a shard into the other owners, then delete it",
       {{"force", "", "delete it without a merge, even if it is the only copy",
         &CommandFlags::force},
        {"y", "", "with -force on a terminal, do not ask for confirmation", &CommandFlags::yes}},
       RemoveShard,
       &kRemoveShardChange},
      RestoreCommand(),
      RoleCommand(),
      {"show",
       "",
       "show the nodes of the cluster",
       {{"v", "", "also show each data node's state, last contact, shards, size and labels",
         &CommandFlags::verbose}},
       Show},
      {"show-shards",
       "",
       "show the shards of the cluster and the data nodes that own them",
       {{"v", "", "also show each copy's state, modification time and size",
         &CommandFlags::verbose},
        {"m", "", "show only under-replicated, unavailable and ownerless shards; takes no filter",
         &CommandFlags::only_faults},
        {"db", "name", "only the shards of this database", &CommandFlags::database},
        {"rp", "name", "only the shards of this retention policy", &CommandFlags::shards_policy},
        {"node", "id|host:port", "only the shards that this data node owns",
         &CommandFlags::shards_node}},
       ShowShards},
      StatusCommand(),
      {"token",
       "",
       "print a token signed with -secret (with -auth-type jwt)",
       {{"exp", "duration", "lifetime of the token (default 1m)", &CommandFlags::expires}},
       Token},
      {"transfer-leader",
       "[httpAddr]",
       "make another meta node the leader (default: the most up-to-date one)",
       {},
       TransferLeader,
       &kTransferLeaderChange},
      {"truncate-shards",
       "",
       "end the current shard groups, so that later writes go to new ones",
       {{"delay", "duration", "end them this long from now (default 1m0s)", &CommandFlags::delay}},
       TruncateShards,
       &kTruncateShardsChange},
      {"update-data",
       "<oldTcpAddr> <newTcpAddr>",
       "replace a data node's address, keeping its id and shards",
       {},
       UpdateData,
       &kUpdateDataChange},
      UserCommand(),
      {"version", "", "print the version of this tool", {}, PrintVersion},
      {"watch", "", "print metadata changes as they happen, until Ctrl-C", {}, Watch},
  };
  for (Command& command : commands) {
    if (command.change != nullptr) {
      command.flags.insert(command.flags.end(), {kDryRunFlag, kWaitFlag});
    }
    const auto is_in = [&command](const auto& names) {
      return std::ranges::find(names, command.name) != names.end();
    };
    command.is_ours = is_in(kOurCommands);
    command.is_local = is_in(kLocalCommands);
    command.takes_admin = command.is_local || is_in(kCommandsWithAdmin);
    if (!IsDocument(command)) command.flags.push_back(kOutputFlag);
  }
  for (Command& command : JobCommands()) {
    command.is_ours = true;
    command.flags.push_back(kOutputFlag);
    commands.push_back(std::move(command));
  }
  std::ranges::sort(commands, {}, &Command::name);
  return commands;
}

}  // namespace

bool IsOurFlag(std::string_view name) {
  return name == kOutputFlag.name || name == kDryRunFlag.name || name == kWaitFlag.name;
}

const std::vector<Command>& Commands() {
  static const std::vector<Command> commands = MakeCommands();
  return commands;
}

}  // namespace almanac::ctl
