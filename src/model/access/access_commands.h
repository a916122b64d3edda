// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands on roles and permissions. Part of commands.h.
//
// Layer: model.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "model/access/permissions.h"
#include "model/feature_level.h"

namespace almanac::model {

/// The numbers are stored.
enum class AccessAction : std::uint32_t {
  kCreateUser,
  kDeleteUser,
  kChangePassword,
  kAddUserPermissions,
  kRemoveUserPermissions,
  kCreateRole,
  kDeleteRole,
  kAddRoleUsers,
  kRemoveRoleUsers,
  kAddRolePermissions,
  kRemoveRolePermissions,
};

/// Changes one user or role. The state machine decides whether `actor` may, so that no other
/// command can come between the check and the change.
struct ChangeAccess {
  static constexpr int kType = 1060;
  static constexpr std::string_view kName = "ChangeAccess";
  static constexpr FeatureLevel kLevel = FeatureLevel::kAccess;
  /// Outcome::value of a rejection because the actor may not make this change.
  static constexpr std::uint64_t kDenied = 1;
  /// Outcome::value of a change that ended the user's admin status.
  static constexpr std::uint64_t kDemoted = 2;
  /// Outcome::value of a removal after which the grantee still holds a removed permission.
  static constexpr std::uint64_t kStillHeld = 3;

  AccessAction action = AccessAction::kCreateUser;
  std::string actor;   ///< The calling user. Empty: the cluster token, or authentication is off.
  std::string name;    ///< The user or role.
  std::string hash;    ///< For kCreateUser and kChangePassword. Never logged.
  bool admin = false;  ///< For kCreateUser.
  Permissions permissions;
  std::vector<std::string> members;  ///< The users of a role, or the roles of a new user.
};

/// Replaces all accounts and roles with those of a backup. Entries for users and databases that do
/// not exist are dropped. A user who loses the account keeps its direct grants.
struct RestoreAccess {
  static constexpr int kType = 1061;
  static constexpr std::string_view kName = "RestoreAccess";
  static constexpr FeatureLevel kLevel = FeatureLevel::kAccess;
  std::vector<Grantee> accounts;
  std::vector<Grantee> roles;
};

}  // namespace almanac::model
