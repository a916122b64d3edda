// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/access/permissions.h"

#include <algorithm>
#include <array>
#include <map>

namespace almanac::model {
namespace {

constexpr std::array<std::string_view, kPermissionCount> kPermissionNames = {
    "ViewAdmin",     "ViewChronograf",     "CreateDatabase", "CreateUserAndRole",
    "AddRemoveNode", "DropDatabase",       "DropData",       "ReadData",
    "WriteData",     "Rebalance",          "ManageShard",    "ManageContinuousQuery",
    "ManageQuery",   "ManageSubscription", "Monitor",        "CopyShard",
    "KapacitorAPI",  "KapacitorConfigAPI"};

using BitsByDatabase = std::map<std::string_view, PermissionBits>;

BitsByDatabase ByDatabase(const Permissions& permissions) {
  BitsByDatabase bits;
  for (const ScopedPermissions& scope : permissions) bits[scope.database] |= scope.bits;
  return bits;
}

Permissions NormalForm(const BitsByDatabase& by_database) {
  Permissions permissions;
  for (const auto& [database, bits] : by_database) {
    const PermissionBits known = bits & kAllPermissions;
    if (known != 0) permissions.push_back({std::string(database), known});
  }
  return permissions;
}

}  // namespace

std::string_view PermissionName(Permission permission) {
  return kPermissionNames.at(static_cast<std::size_t>(permission));
}

std::optional<Permission> ParsePermission(std::string_view name) {
  const auto* found = std::ranges::find(kPermissionNames, name);
  if (found == kPermissionNames.end()) return std::nullopt;
  return static_cast<Permission>(found - kPermissionNames.begin());
}

std::vector<std::string_view> PermissionNames(PermissionBits bits) {
  std::vector<std::string_view> names;
  for (unsigned i = 0; i < kPermissionCount; ++i) {
    if ((bits >> i & 1U) != 0) names.push_back(kPermissionNames.at(i));
  }
  return names;
}

std::string PermissionList(PermissionBits bits) {
  std::string list;
  for (const std::string_view name : PermissionNames(bits)) {
    list.append(list.empty() ? "" : ", ").append(name);
  }
  return list;
}

Permissions Union(const Permissions& a, const Permissions& b) {
  BitsByDatabase bits = ByDatabase(a);
  for (const ScopedPermissions& scope : b) bits[scope.database] |= scope.bits;
  return NormalForm(bits);
}

Permissions Without(const Permissions& from, const Permissions& removed) {
  BitsByDatabase bits = ByDatabase(from);
  for (const ScopedPermissions& scope : removed) bits[scope.database] &= ~scope.bits;
  return NormalForm(bits);
}

PermissionBits BitsIn(const Permissions& permissions, std::string_view database) {
  const auto found = std::ranges::partition_point(
      permissions, [&](const ScopedPermissions& scope) { return scope.database < database; });
  return found != permissions.end() && found->database == database ? found->bits : 0;
}

std::string ScopeText(PermissionBits bits, std::string_view database) {
  return PermissionList(bits) +
         (database.empty() ? " cluster-wide" : " on database \"" + std::string(database) + "\"");
}

}  // namespace almanac::model
