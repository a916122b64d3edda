// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/derived_grants.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "model/jobs/barrier_database.h"

namespace almanac::model {
namespace {

/// Counts grants while users are edited, so that an oversized change stops early.
class GrantCount {
 public:
  explicit GrantCount(const Users& users)
      : count_(users.summary().grant_count), limit_(std::max(count_, kGrantsMax)) {}

  void Replace(const Grants& before, const Grants& after) {
    count_ = count_ - before.size() + after.size();
  }
  [[nodiscard]] bool is_exceeded() const { return count_ > limit_; }
  [[nodiscard]] Outcome outcome() const {
    if (!is_exceeded()) return {};
    return Rejected("too many grants: users would hold more than " + std::to_string(kGrantsMax) +
                    " grants on databases; give ReadData and WriteData per database instead of "
                    "cluster-wide");
  }

 private:
  std::size_t count_;
  std::size_t limit_;
};

/// Accounts with the same roles and cluster-wide permissions share the grants that follow from
/// them.
class GrantDeriver {
 public:
  explicit GrantDeriver(const Draft& draft)
      : access_(draft.internal.access), databases_(draft.state.databases) {}

  [[nodiscard]] User Derive(const User& user, const Grantee& account) {
    User next = user;
    next.grants = Inherited(account);
    Add(account.permissions, next.grants);
    return next;
  }

 private:
  const Grants& Inherited(const Grantee& account) {
    const std::int32_t everywhere = PrivilegeOf(InheritedOn(access_, account, ""));
    const auto [known, is_new] = inherited_.try_emplace({everywhere, account.roles});
    Grants& grants = known->second;
    if (!is_new) return grants;
    if (everywhere != 0) {
      std::vector<Grant> all;
      databases_.ForEach([&](const Database& database) {
        if (!IsBarrierDatabase(database.name)) all.push_back({database.name, everywhere, {}});
      });
      grants = Grants::FromVector(all);
    }
    for (const std::string& name : account.roles) {
      if (const Grantee* role = access_.roles.Find(name)) Add(role->permissions, grants);
    }
    return grants;
  }

  static void Add(const Permissions& permissions, Grants& grants) {
    for (const ScopedPermissions& scope : permissions) {
      const std::int32_t added = PrivilegeOf(scope.bits);
      if (added == 0 || scope.database.empty()) continue;
      const Grant* grant = grants.Find(scope.database);
      const std::int32_t held = grant != nullptr ? grant->privilege : 0;
      if ((held | added) != held) grants.Set({scope.database, held | added, {}});
    }
  }

  const Access& access_;
  const NamedList<Database>& databases_;
  std::map<std::pair<std::int32_t, std::vector<std::string>>, Grants> inherited_;
};

/// Removes every scope for which is_gone(database) holds.
template <typename IsGone>
void EraseScopes(Access& access, const IsGone& is_gone) {
  const auto matches = [&](const ScopedPermissions& scope) {
    return !scope.database.empty() && is_gone(scope.database);
  };
  const auto edit = [&](const Grantee& grantee) -> std::optional<Grantee> {
    if (std::ranges::none_of(grantee.permissions, matches)) return std::nullopt;
    Grantee next = grantee;
    std::erase_if(next.permissions, matches);
    return next;
  };
  access.accounts.Transform(edit);
  access.roles.Transform(edit);
}

/// Unlike a full derivation, this does not depend on the number of databases.
Outcome SetOneGrant(Draft& draft, const SetPrivilege& command, std::int32_t privilege) {
  Users& users = draft.state.users;
  const std::optional<Ordinal> place = users.OrdinalOf(command.username);
  if (!place) return {};
  User next = *users.Get(*place);
  if (privilege != 0) {
    next.grants.Set({command.database, privilege, {}});
  } else {
    next.grants.Erase(command.database);
  }
  GrantCount count(users);
  count.Replace(users.Get(*place)->grants, next.grants);
  users.Replace(*place, std::move(next));
  return count.outcome();
}

}  // namespace

void PutAccount(Draft& draft, Grantee account) {
  Grantees& accounts = draft.internal.access.accounts;
  if (const std::optional<Ordinal> place = accounts.OrdinalOf(account.name)) {
    accounts.Replace(*place, std::move(account));
  } else {
    accounts.Append(std::move(account));
  }
}

Outcome DeriveGrantsOf(Draft& draft, const std::string& user_name) {
  Users& users = draft.state.users;
  const std::optional<Ordinal> place = users.OrdinalOf(user_name);
  const Grantee* account = draft.internal.access.accounts.Find(user_name);
  if (!place || account == nullptr) return {};
  GrantCount count(users);
  User next = GrantDeriver(draft).Derive(*users.Get(*place), *account);
  count.Replace(users.Get(*place)->grants, next.grants);
  users.Replace(*place, std::move(next));
  return count.outcome();
}

Outcome DeriveGrants(Draft& draft, const std::function<bool(const Grantee&)>& is_affected) {
  GrantCount count(draft.state.users);
  GrantDeriver deriver(draft);
  draft.state.users.Transform([&](const User& user) -> std::optional<User> {
    if (count.is_exceeded()) return std::nullopt;
    const Grantee* account = draft.internal.access.accounts.Find(user.name);
    if (account == nullptr || !is_affected(*account)) return std::nullopt;
    User next = deriver.Derive(user, *account);
    count.Replace(user.grants, next.grants);
    return next;
  });
  return count.outcome();
}

Outcome GrantOnNewDatabase(Draft& draft, const std::string& database) {
  const Access& access = draft.internal.access;
  const PermissionBits cluster_wide =
      access.accounts.summary().cluster_wide | access.roles.summary().cluster_wide;
  if ((cluster_wide & kDataPermissions) == 0 || IsBarrierDatabase(database)) return {};
  GrantCount count(draft.state.users);
  draft.state.users.Transform([&](const User& user) -> std::optional<User> {
    const Grantee* account = access.accounts.Find(user.name);
    if (account == nullptr || count.is_exceeded()) return std::nullopt;
    const std::int32_t privilege = PrivilegeOf(BitsIn(account->permissions, database) |
                                               InheritedOn(access, *account, database));
    if (privilege == 0) return std::nullopt;
    User next = user;
    next.grants.Set({database, privilege, {}});
    count.Replace(user.grants, next.grants);
    return next;
  });
  return count.outcome();
}

Outcome KeepAccess(Draft& draft, const Users& before) {
  Access& access = draft.internal.access;
  if (access.empty()) return {};
  std::vector<Grantee> accounts;
  access.accounts.ForEach([&](const Grantee& account) {
    if (draft.state.users.Find(account.name) != nullptr) accounts.push_back(account);
  });
  access.accounts = Grantees::FromVector(std::move(accounts));
  EraseScopes(access, [&](const std::string& database) {
    return draft.state.databases.Find(database) == nullptr;
  });
  draft.state.users.Transform([&](const User& user) -> std::optional<User> {
    const User* known = before.Find(user.name);
    if (known == nullptr || access.accounts.Find(user.name) == nullptr) return std::nullopt;
    return *known;
  });
  return DeriveGrants(draft, [](const Grantee&) { return true; });
}

void ForgetPermissionsOn(Draft& draft, const std::string& database) {
  EraseScopes(draft.internal.access, [&](const std::string& name) { return name == database; });
}

// A data node sends only the resulting privilege: for GRANT the one in the statement, for REVOKE
// the effective one minus the revoked one. So an inherited permission in it may be the remainder of
// a REVOKE, and is not made direct. Only ALL is certain to come from a GRANT.
Outcome SetAccountPrivilege(Draft& draft, const Grantee& account, const SetPrivilege& command) {
  const std::string& database = command.database;
  if (database.empty() || IsBarrierDatabase(database)) {
    return Rejected("database \"" + database + "\" is reserved and takes no grants");
  }
  const PermissionBits wanted = BitsOfPrivilege(command.privilege);
  const PermissionBits direct = BitsIn(account.permissions, database) & kDataPermissions;
  const PermissionBits inherited =
      InheritedOn(draft.internal.access, account, database) & kDataPermissions;
  const PermissionBits next = wanted == kDataPermissions ? wanted : wanted & (direct | ~inherited);
  if (const PermissionBits kept = inherited & ~wanted; next == direct && kept != 0) {
    return Rejected("user \"" + account.name + "\" holds " + ScopeText(kept, database) +
                    " through a role or a cluster-wide permission, which InfluxQL cannot change; "
                    "use influxd-ctl user or influxd-ctl role");
  }
  Grantee changed = account;
  changed.permissions =
      Union(Without(account.permissions, {{database, kDataPermissions}}), {{database, next}});
  PutAccount(draft, std::move(changed));
  return SetOneGrant(draft, command, PrivilegeOf(next | inherited));
}

}  // namespace almanac::model
