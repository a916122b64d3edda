// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Compares a restore with the running cluster before anything changes.
//
// Layer: ctl. Pure, except that it reads the manifests of older backups.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "backup/restore/saved_backup.h"
#include "backup/restore/selection.h"
#include "backup/restore/target_nodes.h"
#include "backup/restore/unrestored_items.h"
#include "ctl/errors.h"
#include "ctl/restore/restore_client.h"
#include "model/placement/homes.h"

namespace almanac::ctl {

struct RestoreTarget {
  /// The command that merges the selection into this database instead.
  std::function<std::string(const std::string& database)> merge_command;
  model::PublicState state;  ///< Read after `nodes`, so it has assigned every id that they list.
  std::vector<model::Grantee> roles;
  model::PlacementRules rules;
  backup::TargetNodes nodes;
  std::vector<ShownRestore> open;

  [[nodiscard]] std::uint32_t ReplicasOf(const model::RestoredDatabase& database,
                                         const model::RestoredPolicy& policy) const {
    return rules.ReplicasOf(database.name, policy.replica_n, nodes.size());
  }
};

struct RestoreReview {
  std::string source;  ///< Equal for a repetition of the same restore.
  std::vector<const backup::ShardArchives*> archives;
  std::uint64_t bytes = 0;  ///< Of the archives' tars.
  ShardId ids_above{};      ///< As in BeginRestore.
  std::vector<std::string> would;
  std::vector<std::string> kept_users;
  std::vector<std::string> kept_roles;
  backup::UnrestoredItems unrestored;
  std::vector<std::string> warnings;
  std::vector<CommandError> against;
};

/// For `restore -cluster`, ClusterRestore::Review() completes the result.
[[nodiscard]] RestoreReview ReviewRestore(const backup::SavedBackup& saved,
                                          const backup::RestoreSelection& selection,
                                          const RestoreTarget& target);

/// Warnings of the points that the backup may lack in the `selected` shards.
[[nodiscard]] std::vector<std::string> DescribeDoubts(const backup::SavedBackup& saved,
                                                      const std::set<ShardId>& selected);

}  // namespace almanac::ctl
