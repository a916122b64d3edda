// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Roles and the permissions of users: the private state from which the grants that data nodes see
// are derived (decision 0037).
//
// Layer: model. Plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "model/access/access_commands.h"
#include "model/access/permissions.h"
#include "model/containers/named_list.h"
#include "model/user.h"

namespace almanac::model {

/// Pairs of a user and a database with a grant. Each is sent to every data node with every change.
inline constexpr std::size_t kGrantsMax = 1'000'000;
/// Both bound the work of one change; installations have tens of roles.
inline constexpr std::size_t kRolesMax = 4096;
inline constexpr std::size_t kRolesPerUserMax = 64;

[[nodiscard]] Digest StateDigest(const Grantee& grantee);

struct GranteeTraits {
  struct Summary {
    SequenceDigest digest;
    PermissionBits cluster_wide = 0;  ///< Held cluster-wide by at least one grantee.
  };
  static Summary Of(const Ref<Grantee>& ref) {
    return {SequenceDigest(ref.digest()), BitsIn(ref->permissions, "")};
  }
  static void Extend(Summary& run, const Summary& next) {
    run.digest += next.digest;
    run.cluster_wide |= next.cluster_wide;
  }
};

using Grantees = NamedList<Grantee, GranteeTraits>;

SEQUENCE_CODE(extern, Grantees::Elements::Entry, Grantees::Elements::EntryTraits);

/// A user gets an account with its first change of permissions or roles, and from then on its
/// `grants` are derived. For a user without an account, `grants` are the direct permissions.
struct Access {
  Grantees accounts;
  Grantees roles;

  [[nodiscard]] bool empty() const { return accounts.empty() && roles.empty(); }
};

/// The command that recreates `access`, for a backup.
[[nodiscard]] RestoreAccess RestoreAccessOf(const Access& access);

/// Converts between Grant::privilege and kDataPermissions. An unknown privilege gives nothing.
[[nodiscard]] PermissionBits BitsOfPrivilege(std::int32_t privilege);
[[nodiscard]] std::int32_t PrivilegeOf(PermissionBits bits);

/// The user's account, or the one that it would get.
[[nodiscard]] Grantee AccountOf(const Access& access, const User& user);
/// What the account holds on `database` through its roles and its cluster-wide permissions.
[[nodiscard]] PermissionBits InheritedOn(const Access& access, const Grantee& account,
                                         std::string_view database);
/// What the user may do on `database`, or cluster-wide if that is empty. An admin holds everything.
[[nodiscard]] PermissionBits HeldOn(const Access& access, const User& user,
                                    std::string_view database);

}  // namespace almanac::model
