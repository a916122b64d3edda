// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The permissions of InfluxDB Enterprise, and sets of them by database.
//
// Layer: model. Plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace almanac::model {

/// The numbers are stored, as bit positions.
enum class Permission : std::uint8_t {
  kViewAdmin,
  kViewChronograf,
  kCreateDatabase,
  kCreateUserAndRole,
  kAddRemoveNode,
  kDropDatabase,
  kDropData,
  kReadData,
  kWriteData,
  kRebalance,
  kManageShard,
  kManageContinuousQuery,
  kManageQuery,
  kManageSubscription,
  kMonitor,
  kCopyShard,
  kKapacitorApi,
  kKapacitorConfigApi,
};
inline constexpr unsigned kPermissionCount = 18;

using PermissionBits = std::uint32_t;

[[nodiscard]] constexpr PermissionBits BitOf(Permission permission) {
  return PermissionBits{1} << static_cast<unsigned>(permission);
}

inline constexpr PermissionBits kAllPermissions = (PermissionBits{1} << kPermissionCount) - 1;
/// The permissions that a data node can enforce without making the user an admin.
inline constexpr PermissionBits kDataPermissions =
    BitOf(Permission::kReadData) | BitOf(Permission::kWriteData);

/// The name in the API: "ReadData".
[[nodiscard]] std::string_view PermissionName(Permission permission);
[[nodiscard]] std::optional<Permission> ParsePermission(std::string_view name);
[[nodiscard]] std::vector<std::string_view> PermissionNames(PermissionBits bits);
/// "ReadData, WriteData".
[[nodiscard]] std::string PermissionList(PermissionBits bits);

struct ScopedPermissions {
  std::string database;  ///< Empty: cluster-wide, which includes every database.
  PermissionBits bits = 0;
  friend bool operator==(const ScopedPermissions&, const ScopedPermissions&) = default;
};

/// In normal form: sorted by database, each database once, no empty set. Union() and Without()
/// accept any form and return the normal one.
using Permissions = std::vector<ScopedPermissions>;

[[nodiscard]] Permissions Union(const Permissions& a, const Permissions& b);
[[nodiscard]] Permissions Without(const Permissions& from, const Permissions& removed);
/// The permissions in exactly this scope. `permissions` must be in normal form.
[[nodiscard]] PermissionBits BitsIn(const Permissions& permissions, std::string_view database);
/// "ReadData cluster-wide", or "ReadData on database "db"".
[[nodiscard]] std::string ScopeText(PermissionBits bits, std::string_view database);

/// A role, or a user's account.
struct Grantee {
  std::string name;
  Permissions permissions;         ///< Held directly.
  std::vector<std::string> roles;  ///< Of an account; sorted.
  /// Of an account: the user was created or demoted with an exact set of permissions. Other users
  /// may create a database without holding CreateDatabase, as in the first release.
  bool is_restricted = false;
};

}  // namespace almanac::model
