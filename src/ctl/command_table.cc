// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Collects the definitions of the commands, and adds the flags that they share.
#include <algorithm>

#include "ctl/commands.h"
#include "ctl/commands/definitions.h"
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

std::vector<Command> MakeCommands() {
  std::vector<Command> commands = JobCommands();
  for (const auto define :
       {AddDataCommand,     AddMetaCommand,    BackupCommand,         CheckConfigCommand,
        CompletionCommand,  ConfigCommand,     CopyShardCommand,      EventsCommand,
        HealthCommand,      JoinCommand,       LeasesCommand,         LeaveCommand,
        MaintenanceCommand, ManualCommand,     MinReplicasCommand,    PlacementCommand,
        RaftCommand,        RemoveDataCommand, RemoveMetaCommand,     RemoveShardCommand,
        RestoreCommand,     RoleCommand,       ShowCommand,           ShowShardsCommand,
        StatusCommand,      TokenCommand,      TransferLeaderCommand, TruncateShardsCommand,
        UpdateDataCommand,  UsageCommand,      UserCommand,           VersionCommand,
        WatchCommand}) {
    commands.push_back(define());
  }
  for (Command& command : commands) {
    if (command.change != nullptr) {
      command.flags.insert(command.flags.end(), {kDryRunFlag, kWaitFlag});
    }
    if (command.prints != Prints::kDocument) command.flags.push_back(kOutputFlag);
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
