// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the shards, grants and settings that a restore does not bring back, so that the tool can
// report them.
//
// Layer: backup. Pure.
#pragma once

#include <string>
#include <vector>

#include "backup/restore/saved_backup.h"
#include "backup/restore/selection.h"
#include "model/access/permissions.h"
#include "model/cluster.h"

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

struct UnrestoredItems {
  /// The backup's ids of shards in the restored policies that have no archive, although they may
  /// have had points.
  std::vector<ShardId> shards;
  std::vector<SavedGrant> grants;
  std::vector<SavedMembership> memberships;
  std::vector<std::string> others;  ///< Phrases, such as "database x, of which ...".
};

/// `live` and `live_roles` describe the cluster before the restore.
[[nodiscard]] UnrestoredItems FindUnrestoredItems(const SavedBackup& saved,
                                                  const RestoreSelection& selection,
                                                  const model::PublicState& live,
                                                  const std::vector<model::Grantee>& live_roles);

}  // namespace almanac::backup
