// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/auth/principal.h"

namespace almanac::server {
namespace {

Status Deny(const Principal& principal, const std::string& what) {
  const std::string who =
      principal.user.empty() ? "this caller" : "user \"" + principal.user + "\"";
  return Fail(ErrorCode::kDenied, who + " " + what);
}

}  // namespace

Status CheckRight(const Principal& principal, Right right) {
  const bool is_open = principal.kind == PrincipalKind::kAnybody;
  switch (right) {
    case Right::kNone:
      return {};
    case Right::kAuthenticated:
      if (principal.kind != PrincipalKind::kStranger) return {};
      return Deny(principal, "is not authenticated");
    case Right::kAdmin:
      if (principal.is_internal() || principal.kind == PrincipalKind::kAdmin) return {};
      return Deny(principal, "may not do this; it needs an admin user");
    case Right::kAddRemoveNodeHere:
      if (is_open && !principal.is_on_this_machine) {
        return Fail(ErrorCode::kDenied,
                    "without authentication, only a caller on this host may send this request");
      }
      [[fallthrough]];
    case Right::kAddRemoveNode:
      if (principal.is_internal() || principal.kind == PrincipalKind::kAdmin) return {};
      return Deny(principal, "may not add or remove nodes; it needs an admin user");
    case Right::kInternal:
      if (principal.is_internal()) return {};
      return Deny(principal, "is not a node of this cluster");
  }
  return Fail(ErrorCode::kInternal, "no such right");
}

}  // namespace almanac::server
