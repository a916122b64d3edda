// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a backup has, or should have, that a restore does not bring back.
//
// Layer: backup. Pure.
#pragma once

#include <string>
#include <vector>

#include "backup/restore/saved_backup.h"
#include "backup/restore/selection.h"
#include "model/cluster.h"
#include "model/permissions.h"

namespace almanac::backup {

/// Permissions on a restored database, for a user or role that the cluster has already.
struct SavedGrant {
  std::string kind;  ///< "user" or "role".
  std::string name;
  std::string database;  ///< Its name after the restore.
  model::PermissionBits bits = 0;
};

/// A user that the cluster has already, and a role that the restore adds.
struct SavedMembership {
  std::string user;
  std::string role;
};

struct Omissions {
  /// Shards of the restored policies that may have had points. By their ids in the backup.
  std::vector<ShardId> shards;
  std::vector<SavedGrant> grants;
  std::vector<SavedMembership> memberships;
  std::vector<std::string> others;  ///< Phrases, such as "database x, of which ...".
};

/// `live` and `live_roles` are those of the cluster before the restore.
[[nodiscard]] Omissions FindOmissions(const SavedBackup& saved, const RestoreSelection& selection,
                                      const model::PublicState& live,
                                      const std::vector<model::Grantee>& live_roles);

}  // namespace almanac::backup
