// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which databases, shard groups and users of a backup a restore creates, and under which
// names.
//
// Layer: backup. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "model/restore_commands.h"
#include "wire/backup_codec.h"

namespace almanac::backup {

/// An empty name selects everything, or renames nothing.
struct RestoreOptions {
  std::string database{};
  std::string policy{};
  std::string new_database{};
  std::string new_policy{};
  std::optional<std::uint32_t> replicas{};
  std::optional<Duration> duration{};  ///< Zero is infinite.
};

/// Reads the value of -newduration: INF, days or weeks such as "30d", or a Go duration.
[[nodiscard]] Result<Duration> ParseRetention(std::string_view text);

/// What the backup's points cover. Its metadata always describes the whole cluster.
struct BackupCoverage {
  std::set<ShardId> archived{};
  /// A database without any archive was empty, and not merely left out.
  bool has_all_databases = false;
};

struct RestoreSelection {
  RestoreOptions options;
  std::vector<model::RestoredDatabase> databases;
  /// The users and roles; none unless every database is selected.
  model::FinishRestore finish;
  std::vector<std::string> warnings;
};

/// Leaves out `_internal`, subscriptions, and groups that are deleted or have no archive.
/// kNotFound if the backup lacks what `options` name.
[[nodiscard]] Result<RestoreSelection> SelectForRestore(const wire::Backup& backup,
                                                        const BackupCoverage& coverage,
                                                        const RestoreOptions& options,
                                                        WallTime now);

}  // namespace almanac::backup
