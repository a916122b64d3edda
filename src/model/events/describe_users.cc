// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Events of users, roles and permissions. No event contains a password hash.
//
// Layer: model. Only permissions that are held directly cause events; the grants that follow from
// a role or from the cluster-wide scope do not.
#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "model/access/access.h"
#include "model/events/describe.h"

namespace almanac::model {
namespace {

struct GrantActions {
  std::string_view grant;
  std::string_view revoke;
};
constexpr GrantActions kUserGrantActions = {"user.grant", "user.revoke"};
constexpr GrantActions kRoleGrantActions = {"role.grant", "role.revoke"};

void AddPermissionEvents(EventScope& scope, std::string_view action, const std::string& name,
                         const Permissions& permissions) {
  for (const ScopedPermissions& each : permissions) {
    scope.Add(action, each.database, name,
              (each.database.empty() ? "cluster-wide: " : "") + PermissionList(each.bits));
  }
}

void ComparePermissions(EventScope& scope, const GrantActions& actions, const std::string& name,
                        const Permissions& was, const Permissions& is) {
  if (was == is) return;
  AddPermissionEvents(scope, actions.grant, name, Without(is, was));
  AddPermissionEvents(scope, actions.revoke, name, Without(was, is));
}

void CompareMemberships(EventScope& scope, const std::string& user, const Grantee* was,
                        const Grantee* is) {
  const auto has = [](const Grantee* account, const std::string& role) {
    return account != nullptr && std::ranges::binary_search(account->roles, role);
  };
  if (is != nullptr) {
    for (const std::string& role : is->roles) {
      if (!has(was, role)) scope.Add("role.add-user", "", role, user);
    }
  }
  if (was == nullptr) return;
  for (const std::string& role : was->roles) {
    const bool exists = scope.after.internal.access.roles.Find(role) != nullptr;
    if (exists && !has(is, role)) scope.Add("role.remove-user", "", role, user);
  }
}

void CompareLogin(EventScope& scope, const User* was, const User& is) {
  if (was == nullptr) {
    scope.Add("user.create", "", is.name, is.admin ? "admin" : "");
    return;
  }
  if (was->hash != is.hash) scope.Add("user.set-password", "", is.name);
  if (was->admin != is.admin) {
    scope.Add(is.admin ? "user.grant-admin" : "user.revoke-admin", "", is.name);
  }
}

void DescribeLogin(EventScope& scope, const std::string& name) {
  if (const User* is = scope.after.state.users.Find(name)) {
    CompareLogin(scope, scope.before.public_state().users.Find(name), *is);
  }
}

/// Everything about one user.
void DescribeUser(EventScope& scope, const std::string& name) {
  const User* was = scope.before.public_state().users.Find(name);
  const User* is = scope.after.state.users.Find(name);
  if (is == nullptr) {
    if (was != nullptr) scope.Add("user.drop", "", name);
    return;
  }
  CompareLogin(scope, was, *is);
  const Grantee old =
      was != nullptr ? AccountOf(scope.before.private_state().access, *was) : Grantee();
  const Grantee now = AccountOf(scope.after.internal.access, *is);
  ComparePermissions(scope, kUserGrantActions, name, old.permissions, now.permissions);
  CompareMemberships(scope, name, &old, &now);
}

void CompareRole(EventScope& scope, const Grantee* was, const Grantee* is) {
  if (is == nullptr) {
    if (was != nullptr) scope.Add("role.drop", "", was->name);
    return;
  }
  if (was == nullptr) scope.Add("role.create", "", is->name);
  ComparePermissions(scope, kRoleGrantActions, is->name,
                     was != nullptr ? was->permissions : Permissions(), is->permissions);
}

/// Unlike AccountOf(), this does not read the user's other grants.
Permissions DirectPermissionsOn(const Access& access, const User* user,
                                const std::string& database) {
  if (user == nullptr) return {};
  PermissionBits bits = 0;
  if (const Grantee* account = access.accounts.Find(user->name)) {
    bits = BitsIn(account->permissions, database);
  } else if (const Grant* grant = user->grants.Find(database)) {
    bits = BitsOfPrivilege(grant->privilege);
  }
  return Union({{database, bits}}, {});
}

}  // namespace

void Describe(EventScope& scope, const CreateUser& command) { DescribeLogin(scope, command.name); }
void Describe(EventScope& scope, const UpdateUser& command) { DescribeLogin(scope, command.name); }

void Describe(EventScope& scope, const DropUser& command) {
  scope.Add("user.drop", "", command.name);
}

void Describe(EventScope& scope, const SetAdminPrivilege& command) {
  DescribeLogin(scope, command.username);
}

void Describe(EventScope& scope, const SetPrivilege& command) {
  const User* was = scope.before.public_state().users.Find(command.username);
  const User* is = scope.after.state.users.Find(command.username);
  ComparePermissions(
      scope, kUserGrantActions, command.username,
      DirectPermissionsOn(scope.before.private_state().access, was, command.database),
      DirectPermissionsOn(scope.after.internal.access, is, command.database));
}

void Describe(EventScope& scope, const ChangeAccess& command) {
  if (command.action < AccessAction::kCreateRole) return DescribeUser(scope, command.name);
  const Access& before = scope.before.private_state().access;
  const Access& after = scope.after.internal.access;
  CompareRole(scope, before.roles.Find(command.name), after.roles.Find(command.name));
  for (const std::string& user : std::set(command.members.begin(), command.members.end())) {
    CompareMemberships(scope, user, before.accounts.Find(user), after.accounts.Find(user));
  }
}

void Describe(EventScope& scope, const RestoreAccess&) { DescribeAllUsers(scope); }

void DescribeAllUsers(EventScope& scope) {
  const Access& before = scope.before.private_state().access;
  const Access& after = scope.after.internal.access;
  ForEachPair(before.roles, after.roles,
              [&](const Grantee* was, const Grantee* is) { CompareRole(scope, was, is); });
  std::set<std::string> names;
  const auto note_change = [&](const auto* was, const auto* is) {
    if (was == nullptr || is == nullptr || StateDigest(*was) != StateDigest(*is)) {
      names.insert((is != nullptr ? is : was)->name);
    }
  };
  ForEachPair(scope.before.public_state().users, scope.after.state.users, note_change);
  ForEachPair(before.accounts, after.accounts, note_change);
  for (const std::string& name : names) DescribeUser(scope, name);
}

}  // namespace almanac::model
