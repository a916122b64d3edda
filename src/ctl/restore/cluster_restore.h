// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What `restore -cluster` adds to a restore of databases: the subscriptions, and the replacement of
// existing users and roles.
//
// No single command does all that. A second restore, which has no databases, therefore records that
// this work is pending. It begins before the databases appear, and its finish adds the users and
// roles. If the tool stops in between, `status` reports an open restore, and a repetition of the
// command does what remains.
//
// Layer: ctl.
#pragma once

#include <string>

#include "ctl/restore/restore_client.h"
#include "ctl/restore/review.h"

namespace almanac::ctl {

/// The source of the second restore that belongs to the restore of `source`.
[[nodiscard]] std::string SourceOfClusterRest(const std::string& source);

/// Fails if the backup is not whole, or if the caller is a user, whose password could be replaced.
[[nodiscard]] CommandResult CheckClusterRestore(const Invocation& invocation,
                                                const backup::SavedBackup& saved);

/// Thread-compatible.
class ClusterRestore {
 public:
  ClusterRestore(Invocation& invocation, const backup::SavedBackup& saved,
                 const backup::RestoreSelection& selection);

  /// Adds the plan for users, roles and subscriptions to `review`, and the reasons against it.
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
  void ReviewEmptiness(const RestoreTarget& target, RestoreReview* review);
  void ReviewAccess(const RestoreTarget& target, RestoreReview* review);
  [[nodiscard]] CommandResult AddSubscriptions(const model::PublicState& live);
  [[nodiscard]] CommandResult MakeWayForUsers(const model::PublicState& live);
  [[nodiscard]] CommandResult MakeWayForRoles();

  Invocation& invocation_;
  const backup::SavedBackup& saved_;
  const backup::RestoreSelection& selection_;
  RestoreClient meta_;
  std::string source_;
  std::vector<std::string> replaced_users_;
  std::vector<std::string> replaced_roles_;
  bool has_databases_ = false;
  bool has_other_id_ = false;
};

}  // namespace almanac::ctl
