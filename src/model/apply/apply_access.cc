// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// ChangeAccess, with the actions on users and roles, and RestoreAccess.
//
// Layer: model.
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/limits.h"
#include "model/apply/access_authority.h"
#include "model/apply/apply_to.h"
#include "model/apply/derived_grants.h"
#include "model/apply/rejections.h"
#include "model/backups/backup_extras.h"
#include "model/jobs/barrier_database.h"

namespace almanac::model {
namespace {

Outcome CheckScopes(const Draft& draft, const Permissions& permissions) {
  for (const ScopedPermissions& scope : permissions) {
    if (scope.database.empty()) continue;
    if (IsBarrierDatabase(scope.database) ||
        draft.state.databases.Find(scope.database) == nullptr) {
      return DatabaseNotFound(scope.database);
    }
  }
  return {};
}

Outcome AdminHoldsEverything(const std::string& name) {
  return Rejected("user \"" + name +
                  "\" is an admin, so a permission or a role would not limit it; remove its "
                  "permissions first, which ends the admin status, or create the user with "
                  "\"admin\": false; with new-user-rights = \"none\" in [meta], new users are "
                  "no admins by default");
}

bool IsLastAdmin(const Draft& draft, const User& user) {
  return user.admin && draft.state.users.summary().admin_count == 1;
}

/// The outcome of removing `removed` from `grantee`, which held `before`. Permissions that remain
/// through a role or the cluster-wide scope are flagged; if nothing else changed, the removal is
/// rejected.
Outcome JudgeRemoval(const Draft& draft, const Grantee& grantee, const Permissions& removed,
                     const Permissions& before) {
  // Reject an unknown database, so that a misspelling does not look like a revocation. An existing
  // grant on a missing database, which SetData can create, can still be removed.
  if (Outcome valid = CheckScopes(draft, Without(removed, before)); !valid.ok()) return valid;
  const Access& access = draft.internal.access;
  const bool has_changed = grantee.permissions != before;
  for (const ScopedPermissions& scope : removed) {
    const PermissionBits kept = scope.bits & InheritedOn(access, grantee, scope.database);
    if (kept == 0) continue;
    if (has_changed) return {"", ChangeAccess::kStillHeld};
    return Rejected("\"" + grantee.name + "\" holds " + ScopeText(kept, scope.database) +
                    " through a role or a cluster-wide permission; remove it there");
  }
  // Removing the cluster-wide permission leaves the same permission on single databases.
  const PermissionBits everywhere = BitsIn(removed, "");
  for (const ScopedPermissions& scope : grantee.permissions) {
    if ((scope.bits & everywhere) == 0) continue;
    if (has_changed) return {"", ChangeAccess::kStillHeld};
    return Rejected("\"" + grantee.name + "\" holds " +
                    ScopeText(scope.bits & everywhere, scope.database) +
                    ", not cluster-wide; name the database");
  }
  return {};
}

Outcome JoinRole(Grantee& account, const std::string& role) {
  const auto place = std::ranges::lower_bound(account.roles, role);
  if (place != account.roles.end() && *place == role) return {};
  if (account.roles.size() >= kRolesPerUserMax) {
    return Rejected("user \"" + account.name + "\" would have more than " +
                    std::to_string(kRolesPerUserMax) + " roles");
  }
  account.roles.insert(place, role);
  return {};
}

// Users.

Outcome CreateUserWithAccess(Draft& draft, const ChangeAccess& command, const EntryContext& entry) {
  Outcome created = ApplyTo(draft, CreateUser{command.name, command.hash, command.admin}, entry);
  if (!created.ok()) return created;
  Grantee account{command.name, Union(command.permissions, {}), {}, true};
  if (command.admin) {
    const bool is_bare = account.permissions.empty() && command.members.empty();
    return is_bare ? Outcome{} : AdminHoldsEverything(command.name);
  }
  if (Outcome valid = CheckScopes(draft, account.permissions); !valid.ok()) return valid;
  for (const std::string& role : command.members) {
    if (draft.internal.access.roles.Find(role) == nullptr) {
      return Rejected(std::string(text::kRoleNotFound) + ": " + role);
    }
    if (Outcome joined = JoinRole(account, role); !joined.ok()) return joined;
  }
  PutAccount(draft, std::move(account));
  return DeriveGrantsOf(draft, command.name);
}

Outcome DeleteUserWithAccess(Draft& draft, const ChangeAccess& command, const EntryContext& entry) {
  const User* user = draft.state.users.Find(command.name);
  // Without an admin no user can log in, so only the cluster token may drop the last one.
  if (user != nullptr && IsLastAdmin(draft, *user) && !command.actor.empty()) {
    return Rejected(text::kLastAdmin);
  }
  return ApplyTo(draft, DropUser{command.name}, entry);
}

Outcome AddUserPermissions(Draft& draft, const ChangeAccess& command) {
  const User* user = draft.state.users.Find(command.name);
  if (user == nullptr) return Rejected(text::kUserNotFound);
  const Permissions added = Union(command.permissions, {});
  if (added.empty()) return {};
  if (user->admin) return AdminHoldsEverything(command.name);
  if (Outcome valid = CheckScopes(draft, added); !valid.ok()) return valid;
  Grantee account = AccountOf(draft.internal.access, *user);
  account.permissions = Union(account.permissions, added);
  PutAccount(draft, std::move(account));
  return DeriveGrantsOf(draft, command.name);
}

/// An admin is listed with all cluster-wide permissions, so the removal starts from that set. A
/// permission that is removed on one database is therefore removed cluster-wide.
Outcome DemoteAdmin(Draft& draft, const User& user, const Permissions& removed,
                    const EntryContext& entry) {
  if (IsLastAdmin(draft, user)) return Rejected(text::kLastAdmin);
  if (Outcome valid = CheckScopes(draft, removed); !valid.ok()) return valid;
  PermissionBits kept = kAllPermissions;
  for (const ScopedPermissions& scope : removed) kept &= ~scope.bits;
  Grantee account = AccountOf(draft.internal.access, user);
  account.permissions = Union({{"", kept}}, {});
  account.is_restricted = true;
  const std::string name = user.name;
  PutAccount(draft, std::move(account));
  Outcome outcome = ApplyTo(draft, SetAdminPrivilege{name, false}, entry);
  if (outcome.ok()) outcome = DeriveGrantsOf(draft, name);
  if (outcome.ok()) outcome.value = ChangeAccess::kDemoted;
  return outcome;
}

Outcome RemoveUserPermissions(Draft& draft, const ChangeAccess& command,
                              const EntryContext& entry) {
  const User* user = draft.state.users.Find(command.name);
  if (user == nullptr) return Rejected(text::kUserNotFound);
  const Permissions removed = Union(command.permissions, {});
  if (removed.empty()) return {};
  if (user->admin) return DemoteAdmin(draft, *user, removed, entry);
  Grantee account = AccountOf(draft.internal.access, *user);
  const Permissions before =
      std::exchange(account.permissions, Without(account.permissions, removed));
  const Outcome judged = JudgeRemoval(draft, account, removed, before);
  PutAccount(draft, std::move(account));
  const Outcome derived = DeriveGrantsOf(draft, command.name);
  return derived.ok() ? judged : derived;
}

// Roles.

bool HasRole(const Grantee& account, const std::string& role) {
  return std::ranges::binary_search(account.roles, role);
}

Outcome ChangeRoleUsers(Draft& draft, const ChangeAccess& command) {
  const Access& access = draft.internal.access;
  if (access.roles.Find(command.name) == nullptr) return Rejected(text::kRoleNotFound);
  std::set<std::string> changed;
  for (const std::string& name : std::set(command.members.begin(), command.members.end())) {
    const User* user = draft.state.users.Find(name);
    if (user == nullptr) return Rejected(std::string(text::kUserNotFound) + ": " + name);
    Grantee account = AccountOf(access, *user);
    if (command.action == AccessAction::kRemoveRoleUsers) {
      if (std::erase(account.roles, command.name) == 0) continue;
    } else {
      if (user->admin) return AdminHoldsEverything(name);
      if (Outcome joined = JoinRole(account, command.name); !joined.ok()) return joined;
    }
    PutAccount(draft, std::move(account));
    changed.insert(name);
  }
  if (changed.empty()) return {};
  if (changed.size() == 1) return DeriveGrantsOf(draft, *changed.begin());
  return DeriveGrants(draft,
                      [&](const Grantee& account) { return changed.contains(account.name); });
}

Outcome CreateRole(Draft& draft, const ChangeAccess& command) {
  Grantees& roles = draft.internal.access.roles;
  if (command.name.empty()) return Rejected(text::kRoleNameRequired);
  if (command.name.size() > limits::kNameBytesMax) return Rejected(text::kNameTooLong);
  if (roles.Find(command.name) != nullptr) return Rejected(text::kRoleExists);
  if (roles.size() >= kRolesMax) {
    return Rejected("too many roles: the limit is " + std::to_string(kRolesMax));
  }
  Grantee role{command.name, Union(command.permissions, {}), {}, false};
  if (Outcome valid = CheckScopes(draft, role.permissions); !valid.ok()) return valid;
  roles.Append(std::move(role));
  return ChangeRoleUsers(draft, command);
}

Outcome DeleteRole(Draft& draft, const ChangeAccess& command) {
  Access& access = draft.internal.access;
  const std::optional<Ordinal> place = access.roles.OrdinalOf(command.name);
  if (!place) return Rejected(text::kRoleNotFound);
  access.roles.Erase(*place);
  Outcome derived =
      DeriveGrants(draft, [&](const Grantee& account) { return HasRole(account, command.name); });
  access.accounts.Transform([&](const Grantee& account) -> std::optional<Grantee> {
    if (!HasRole(account, command.name)) return std::nullopt;
    Grantee next = account;
    std::erase(next.roles, command.name);
    return next;
  });
  return derived;
}

Outcome ChangeRolePermissions(Draft& draft, const ChangeAccess& command) {
  Access& access = draft.internal.access;
  const std::optional<Ordinal> place = access.roles.OrdinalOf(command.name);
  if (!place) return Rejected(text::kRoleNotFound);
  const Permissions named = Union(command.permissions, {});
  const bool adds = command.action == AccessAction::kAddRolePermissions;
  Grantee role = *access.roles.Get(*place);
  const Permissions before = role.permissions;
  role.permissions = adds ? Union(before, named) : Without(before, named);
  const bool has_changed = role.permissions != before;
  Outcome judged = adds ? CheckScopes(draft, named) : JudgeRemoval(draft, role, named, before);
  if (!judged.ok() || !has_changed) return judged;
  access.roles.Replace(*place, std::move(role));
  const Outcome derived =
      DeriveGrants(draft, [&](const Grantee& account) { return HasRole(account, command.name); });
  return derived.ok() ? judged : derived;
}

// Backups.

Permissions OnExistingDatabases(const Draft& draft, const Permissions& saved) {
  Permissions permissions = Union(saved, {});
  std::erase_if(permissions,
                [&](const ScopedPermissions& scope) { return !CheckScopes(draft, {scope}).ok(); });
  return permissions;
}

Outcome AddSavedRole(Draft& draft, const Grantee& saved) {
  ChangeAccess creation;
  creation.name = saved.name;
  creation.permissions = OnExistingDatabases(draft, saved.permissions);
  return CreateRole(draft, creation);
}

Outcome AddSavedAccount(Draft& draft, const Grantee& saved) {
  Grantee account{
      saved.name, OnExistingDatabases(draft, saved.permissions), {}, saved.is_restricted};
  for (const std::string& role : saved.roles) {
    if (draft.internal.access.roles.Find(role) == nullptr) continue;
    if (Outcome joined = JoinRole(account, role); !joined.ok()) return joined;
  }
  PutAccount(draft, std::move(account));
  return {};
}

/// Drops inherited grants before the accounts go; otherwise they would become direct grants.
void KeepDirectGrantsOnly(Draft& draft) {
  draft.state.users.Transform([&](const User& user) -> std::optional<User> {
    const Grantee* account = draft.internal.access.accounts.Find(user.name);
    if (account == nullptr) return std::nullopt;
    return WithDirectGrantsOnly(user, *account);
  });
}

}  // namespace

Outcome ApplyTo(Draft& draft, const RestoreAccess& command, const EntryContext&) {
  Access& access = draft.internal.access;
  if (access.empty() && command.accounts.empty() && command.roles.empty()) return {};
  KeepDirectGrantsOnly(draft);
  access = {};
  for (const Grantee& saved : command.roles) {
    if (Outcome added = AddSavedRole(draft, saved); !added.ok()) return added;
  }
  for (const Grantee& saved : command.accounts) {
    if (draft.state.users.Find(saved.name) == nullptr) continue;
    if (Outcome added = AddSavedAccount(draft, saved); !added.ok()) return added;
  }
  draft.advances_index = true;
  return DeriveGrants(draft, [](const Grantee&) { return true; });
}

Outcome AddMissingUsers(Draft& draft, const FinishRestore& command, const EntryContext&) {
  for (const Grantee& saved : command.roles) {
    if (draft.internal.access.roles.Find(saved.name) != nullptr) continue;
    if (Outcome added = AddSavedRole(draft, saved); !added.ok()) return added;
  }
  std::set<std::string> new_users;
  for (const RestoredUser& saved : command.users) {
    if (saved.name.empty()) return Rejected(text::kUsernameRequired);
    if (draft.state.users.Find(saved.name) != nullptr) continue;
    const Grantee direct{saved.name, OnExistingDatabases(draft, saved.grants), {}, false};
    draft.state.users.Append(
        WithDirectGrantsOnly({saved.name, saved.hash, saved.admin, {}, {}}, direct));
    new_users.insert(saved.name);
  }
  for (const Grantee& saved : command.accounts) {
    if (!new_users.contains(saved.name)) continue;
    if (Outcome added = AddSavedAccount(draft, saved); !added.ok()) return added;
  }
  return DeriveGrants(draft, [&](const Grantee& each) { return new_users.contains(each.name); });
}

Outcome ApplyTo(Draft& draft, const ChangeAccess& command, const EntryContext& entry) {
  if (Outcome allowed = CheckAuthority(draft, command); !allowed.ok()) return allowed;
  draft.advances_index = true;
  switch (command.action) {
    case AccessAction::kCreateUser:
      return CreateUserWithAccess(draft, command, entry);
    case AccessAction::kDeleteUser:
      return DeleteUserWithAccess(draft, command, entry);
    case AccessAction::kChangePassword:
      return ApplyTo(draft, UpdateUser{command.name, command.hash}, entry);
    case AccessAction::kAddUserPermissions:
      return AddUserPermissions(draft, command);
    case AccessAction::kRemoveUserPermissions:
      return RemoveUserPermissions(draft, command, entry);
    case AccessAction::kCreateRole:
      return CreateRole(draft, command);
    case AccessAction::kDeleteRole:
      return DeleteRole(draft, command);
    case AccessAction::kAddRoleUsers:
    case AccessAction::kRemoveRoleUsers:
      return ChangeRoleUsers(draft, command);
    case AccessAction::kAddRolePermissions:
    case AccessAction::kRemoveRolePermissions:
      return ChangeRolePermissions(draft, command);
  }
  return Rejected("unknown action on a user or role");
}

}  // namespace almanac::model
