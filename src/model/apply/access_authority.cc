// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/access_authority.h"

#include <algorithm>
#include <string>
#include <vector>

namespace almanac::model {
namespace {

Outcome DenyActor(const ChangeAccess& command, const std::string& why) {
  return {"user \"" + command.actor + "\" " + why, ChangeAccess::kDenied};
}

bool TouchesAdmin(const Users& users, const ChangeAccess& command) {
  const auto is_admin = [&](const std::string& name) {
    const User* user = users.Find(name);
    return user != nullptr && user->admin;
  };
  if (command.action == AccessAction::kCreateUser) return command.admin;
  if (command.action < AccessAction::kCreateRole) return is_admin(command.name);
  return std::ranges::any_of(command.members, is_admin);
}

Permissions WithRoles(const Access& access, Permissions permissions,
                      std::vector<std::string> roles) {
  std::ranges::sort(roles);
  roles.erase(std::unique(roles.begin(), roles.end()), roles.end());
  for (const std::string& name : roles) {
    if (const Grantee* role = access.roles.Find(name)) {
      permissions.insert(permissions.end(), role->permissions.begin(), role->permissions.end());
    }
  }
  return Union(permissions, {});
}

/// The permissions that the change gives to others. Setting a user's password counts as giving away
/// everything that this user holds.
Permissions HandedOut(const Draft& draft, const ChangeAccess& command) {
  const Access& access = draft.internal.access;
  switch (command.action) {
    case AccessAction::kCreateUser:
      return WithRoles(access, command.permissions, command.members);
    case AccessAction::kAddUserPermissions:
    case AccessAction::kCreateRole:
    case AccessAction::kAddRolePermissions:
      return command.permissions;
    case AccessAction::kAddRoleUsers:
      return WithRoles(access, {}, {command.name});
    case AccessAction::kChangePassword:
      if (const User* user = draft.state.users.Find(command.name)) {
        const Grantee account = AccountOf(access, *user);
        return WithRoles(access, account.permissions, account.roles);
      }
      break;
    case AccessAction::kDeleteUser:
    case AccessAction::kRemoveUserPermissions:
    case AccessAction::kDeleteRole:
    case AccessAction::kRemoveRoleUsers:
    case AccessAction::kRemoveRolePermissions:
      break;
  }
  return {};
}

/// Also true for an unrestricted user, who needs no permission (Grantee::is_restricted).
bool MayCreateDatabases(const Access& access, const User& user) {
  const Grantee* account = access.accounts.Find(user.name);
  return account == nullptr || !account->is_restricted ||
         (HeldOn(access, user, "") & BitOf(Permission::kCreateDatabase)) != 0;
}

}  // namespace

Outcome CheckAuthority(const Draft& draft, const ChangeAccess& command) {
  if (command.actor.empty()) return {};
  const Access& access = draft.internal.access;
  const User* actor = draft.state.users.Find(command.actor);
  if (actor == nullptr) return DenyActor(command, "no longer exists");
  const bool sets_password = command.action == AccessAction::kChangePassword;
  if (actor->admin || (sets_password && command.name == command.actor)) return {};
  if ((HeldOn(access, *actor, "") & BitOf(Permission::kCreateUserAndRole)) == 0) {
    return DenyActor(command,
                     "may not do this; it needs an admin user or the permission CreateUserAndRole");
  }
  if (TouchesAdmin(draft.state.users, command)) {
    return DenyActor(command,
                     "may not create, change or delete an admin; that needs an admin user or the "
                     "cluster token");
  }
  for (const ScopedPermissions& scope : HandedOut(draft, command)) {
    const PermissionBits lacking = scope.bits & ~HeldOn(access, *actor, scope.database);
    if (lacking == 0) continue;
    return DenyActor(command, "does not hold " + ScopeText(lacking, scope.database) +
                                  (sets_password ? ", and so may not set the password of a user "
                                                   "who does"
                                                 : ", and so may not grant it"));
  }
  const User* target = sets_password ? draft.state.users.Find(command.name) : nullptr;
  if (target != nullptr && MayCreateDatabases(access, *target) &&
      !MayCreateDatabases(access, *actor)) {
    return DenyActor(command,
                     "does not hold CreateDatabase cluster-wide, and so may not set the password "
                     "of a user who can create databases");
  }
  return {};
}

}  // namespace almanac::model
