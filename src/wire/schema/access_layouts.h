// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Roles, accounts and their commands as tables (layout.h).
//
// Layer: wire, private to the codecs.
#pragma once

#include <tuple>

#include "model/access/access_commands.h"
#include "wire/protobuf/layout.h"

namespace almanac::wire {

template <>
struct Layout<model::ScopedPermissions> {
  using T = model::ScopedPermissions;
  static constexpr auto kRows =
      std::tuple{Required(1, "database", &T::database), Required(2, "bits", &T::bits)};
};

template <>
struct Layout<model::Grantee> {
  using T = model::Grantee;
  static constexpr auto kRows =
      std::tuple{Required(1, "name", &T::name), Repeated(2, "permissions", &T::permissions),
                 Repeated(3, "roles", &T::roles), Required(4, "is_restricted", &T::is_restricted)};
};

template <>
struct Value<model::AccessAction> : Varint<model::AccessAction> {};

template <>
struct Layout<model::ChangeAccess> {
  using T = model::ChangeAccess;
  static constexpr auto kRows =
      std::tuple{Required(1, "Action", &T::action),  Required(2, "Actor", &T::actor),
                 Required(3, "Name", &T::name),      Required(4, "Hash", &T::hash),
                 Required(5, "Admin", &T::admin),    Repeated(6, "Permissions", &T::permissions),
                 Repeated(7, "Members", &T::members)};
};

template <>
struct Layout<model::RestoreAccess> {
  using T = model::RestoreAccess;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "Accounts", &T::accounts), Repeated(2, "Roles", &T::roles)};
};

}  // namespace almanac::wire
