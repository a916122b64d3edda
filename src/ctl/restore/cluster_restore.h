// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What `restore -cluster` adds to a restore of databases: the subscriptions, and the replacement of
// existing users and roles.
//
// No single replicated command does all that. A second, follow-up restore, which has no databases,
// therefore records that this work is pending. It begins before the databases are added, and its
// FinishRestore command adds the users and roles. If the tool stops in between, `status` reports an
// open restore, and running `restore -cluster` again does the remaining work.
//
// Layer: ctl.
#pragma once

#include <string>

#include "ctl/restore/restore_client.h"
#include "ctl/restore/review.h"

namespace almanac::ctl {

/// Returns the `source` that identifies the follow-up restore, given that of the main restore.
[[nodiscard]] std::string FollowUpRestoreSource(const std::string& source);

/// Fails unless the backup covers a whole cluster. Also fails if the caller authenticates as a
/// user, because the restore could replace that user's password.
[[nodiscard]] CommandResult CheckClusterRestore(const Invocation& invocation,
                                                const backup::SavedBackup& saved);

/// Thread-compatible.
class ClusterRestore {
 public:
  ClusterRestore(Invocation& invocation, const backup::SavedBackup& saved,
                 const backup::RestoreSelection& selection);

  /// Adds the plan for users, roles and subscriptions to `review`, with any problems that prevent
  /// it.
  void Review(const RestoreTarget& target, RestoreReview* review);
  /// Whether an earlier run has added the databases. Valid after Review().
  [[nodiscard]] bool has_databases() const { return has_databases_; }

  /// Call it before the databases are added.
  [[nodiscard]] CommandResult Begin();
  /// Call it after the databases have been added.
  [[nodiscard]] CommandResult Finish();
  /// Extends the report of the restored databases.
  void Report();

 private:
  void ReviewClusterIsEmpty(const RestoreTarget& target, RestoreReview* review);
  void ReviewUsersAndRoles(const RestoreTarget& target, RestoreReview* review);
  [[nodiscard]] CommandResult AddSubscriptions(const model::PublicState& live);
  [[nodiscard]] CommandResult PrepareUserReplacement(const model::PublicState& live);
  [[nodiscard]] CommandResult DeleteReplacedRoles();

  Invocation& invocation_;
  const backup::SavedBackup& saved_;
  const backup::RestoreSelection& selection_;
  RestoreClient meta_;
  std::string source_;
  std::vector<std::string> replaced_users_;
  std::vector<std::string> replaced_roles_;
  bool has_databases_ = false;
  bool has_other_cluster_id_ = false;
};

}  // namespace almanac::ctl
