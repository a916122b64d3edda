// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Who is asking, and what a route takes to be served.
//
// Layer: server/auth. Plain values.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/error.h"
#include "model/access/permissions.h"

namespace almanac::server {

enum class PrincipalKind {
  kAnybody,   ///< Authentication is off; counts as internal (contracts 13).
  kInternal,  ///< A node of the cluster, by the internal secret.
  kAdmin,
  kUser,
  kStranger,  ///< Showed no credentials, and needs none.
};

struct Principal {
  PrincipalKind kind = PrincipalKind::kStranger;
  std::string user;  ///< Of kAdmin and kUser.
  bool is_on_this_machine = false;
  /// Of kUser: what it held cluster-wide when the request was authenticated.
  model::PermissionBits permissions = 0;

  /// May see hashes.
  [[nodiscard]] bool is_internal() const {
    return kind == PrincipalKind::kAnybody || kind == PrincipalKind::kInternal;
  }
  /// Cluster-wide. For one database, ask model::HeldOn().
  [[nodiscard]] bool Holds(model::Permission permission) const {
    return is_internal() || kind == PrincipalKind::kAdmin ||
           (permissions & model::BitOf(permission)) != 0;
  }
};

/// What a route or a command takes. Every one but kNone takes credentials where authentication is
/// on. An admin user has all but kInternal, and the cluster token has all.
enum class Right {
  kNone,           ///< Also without credentials; wrong ones are refused.
  kAuthenticated,  ///< The reference knows no more than this.
  kAdmin,
  kInternal,  ///< Between nodes.
  // These also admit a user who holds the permission of that name.
  kAddRemoveNode,
  /// With authentication off, callers on this machine only (contracts 19, 21).
  kAddRemoveNodeHere,
  kCopyShard,
  kCreateDatabase,
  kCreateUserAndRole,
  kDropDatabase,
  kManageContinuousQuery,
  kManageShard,
  kManageSubscription,
  kMonitor,
  kRebalance,
  kViewAdmin,
};

/// The name in the OpenAPI documents: "add-remove-node".
[[nodiscard]] std::string_view RightName(Right right);
/// The permission that gives a user this right, if there is one.
[[nodiscard]] std::optional<model::Permission> PermissionOf(Right right);

/// kDenied with the text for the caller.
[[nodiscard]] Status CheckRight(const Principal& principal, Right right);

}  // namespace almanac::server
