// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/access/access.h"

namespace almanac::model {
namespace {

constexpr std::int32_t kReadPrivilege = 1;
constexpr std::int32_t kWritePrivilege = 2;

}  // namespace

SEQUENCE_CODE(, Grantees::Elements::Entry, Grantees::Elements::EntryTraits);

Digest StateDigest(const Grantee& grantee) {
  DigestBuilder builder;
  builder.Add(grantee.name).Add(grantee.permissions.size());
  for (const ScopedPermissions& scope : grantee.permissions) {
    builder.Add(scope.database).Add(std::uint64_t{scope.bits});
  }
  builder.Add(grantee.roles.size());
  for (const std::string& role : grantee.roles) builder.Add(role);
  return builder.Add(std::uint64_t{grantee.is_restricted}).Finish();
}

RestoreAccess RestoreAccessOf(const Access& access) {
  RestoreAccess command;
  access.accounts.ForEach([&](const Grantee& account) { command.accounts.push_back(account); });
  access.roles.ForEach([&](const Grantee& role) { command.roles.push_back(role); });
  return command;
}

PermissionBits BitsOfPrivilege(std::int32_t privilege) {
  switch (privilege) {
    case kReadPrivilege:
      return BitOf(Permission::kReadData);
    case kWritePrivilege:
      return BitOf(Permission::kWriteData);
    case kReadPrivilege | kWritePrivilege:
      return kDataPermissions;
    default:
      return 0;
  }
}

std::int32_t PrivilegeOf(PermissionBits bits) {
  return ((bits & BitOf(Permission::kReadData)) != 0 ? kReadPrivilege : 0) |
         ((bits & BitOf(Permission::kWriteData)) != 0 ? kWritePrivilege : 0);
}

Grantee AccountOf(const Access& access, const User& user) {
  if (const Grantee* known = access.accounts.Find(user.name)) return *known;
  Grantee account;
  account.name = user.name;
  user.grants.ForEach([&](const Grant& grant) {
    const PermissionBits bits = BitsOfPrivilege(grant.privilege);
    // SetData can bring a grant on "", which must not become a cluster-wide permission.
    if (bits != 0 && !grant.database.empty()) account.permissions.push_back({grant.database, bits});
  });
  return account;
}

PermissionBits InheritedOn(const Access& access, const Grantee& account,
                           std::string_view database) {
  PermissionBits bits = BitsIn(account.permissions, "");
  for (const std::string& name : account.roles) {
    if (const Grantee* role = access.roles.Find(name)) {
      bits |= BitsIn(role->permissions, "") | BitsIn(role->permissions, database);
    }
  }
  return bits;
}

PermissionBits HeldOn(const Access& access, const User& user, std::string_view database) {
  if (user.admin) return kAllPermissions;
  if (const Grantee* account = access.accounts.Find(user.name)) {
    return BitsIn(account->permissions, database) | InheritedOn(access, *account, database);
  }
  const Grant* grant = database.empty() ? nullptr : user.grants.Find(database);
  return grant != nullptr ? BitsOfPrivilege(grant->privilege) : 0;
}

}  // namespace almanac::model
