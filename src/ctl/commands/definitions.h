// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The definitions of the commands in this folder. Only the commands' source files and the command
// table include this header.
//
// Layer: ctl.
#pragma once

#include "ctl/commands.h"

namespace almanac::ctl {

[[nodiscard]] Command AddDataCommand();
[[nodiscard]] Command AddMetaCommand();
[[nodiscard]] Command BackupCommand();
[[nodiscard]] Command CheckConfigCommand();
[[nodiscard]] Command CompletionCommand();
[[nodiscard]] Command ConfigCommand();
[[nodiscard]] Command CopyShardCommand();
[[nodiscard]] Command EventsCommand();
[[nodiscard]] Command HealthCommand();
[[nodiscard]] Command JoinCommand();
[[nodiscard]] Command LeasesCommand();
[[nodiscard]] Command LeaveCommand();
[[nodiscard]] Command MaintenanceCommand();
[[nodiscard]] Command ManualCommand();
[[nodiscard]] Command MinReplicasCommand();
[[nodiscard]] Command PlacementCommand();
[[nodiscard]] Command RaftCommand();
[[nodiscard]] Command RemoveDataCommand();
[[nodiscard]] Command RemoveMetaCommand();
[[nodiscard]] Command RemoveShardCommand();
[[nodiscard]] Command RoleCommand();
[[nodiscard]] Command ShowCommand();
[[nodiscard]] Command ShowShardsCommand();
[[nodiscard]] Command TokenCommand();
[[nodiscard]] Command TransferLeaderCommand();
[[nodiscard]] Command TruncateShardsCommand();
[[nodiscard]] Command UpdateDataCommand();
[[nodiscard]] Command UsageCommand();
[[nodiscard]] Command UserCommand();
[[nodiscard]] Command VersionCommand();
[[nodiscard]] Command WatchCommand();

}  // namespace almanac::ctl
