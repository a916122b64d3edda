// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which databases, shard groups and users of a backup a restore creates, and under which
// names.
//
// Layer: backup. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "model/commands.h"
#include "model/placement/homes.h"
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
  bool is_cluster = false;             ///< For `restore -cluster`, which selects everything.
  bool omits_subscriptions = false;
};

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
  /// Placement rules, under the new names and without homes; the cluster's has no name. With
  /// `is_cluster`, all saved rules; otherwise `together` for each database that was kept together.
  std::vector<model::SetPlacementRule> rules;
  /// Only with `is_cluster`: the minimum of replicas, under the name "", and the exceptions of the
  /// restored databases that an operator has set.
  std::map<std::string, std::uint32_t> minimums;
  /// Only with `is_cluster`, and then also with `omits_subscriptions`, so that a plan can name
  /// them.
  std::vector<model::CreateSubscription> subscriptions;
  std::vector<std::string> warnings;
};

/// Leaves out `_internal`, and groups that are deleted or have no archive.
/// kNotFound if the backup lacks what `options` name.
[[nodiscard]] Result<RestoreSelection> SelectForRestore(const wire::Backup& backup,
                                                        const BackupCoverage& coverage,
                                                        const RestoreOptions& options,
                                                        WallTime now);

}  // namespace almanac::backup
