// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The right that every route and command type takes, on both ports. The servers enforce this
// table, and tests/openapi generates its matrix of routes and principals from it.
//
// Layer: server/api. The rows of port 8091's routes stand beside their handlers, in api.cc.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "server/auth/principal.h"

namespace almanac::store {
class Store;
}

namespace almanac::server {

struct AccessRow {
  /// "meta" (port 8091), "admin" (port 8084), "case", "command", or "database-command" if the
  /// permission on the command's database is enough.
  std::string_view kind;
  std::string name;  ///< "GET /status", or "4 DropDatabase".
  Right right;
};

[[nodiscard]] std::vector<AccessRow> AccessTable();

/// Requests that take more than the rest of their route.
enum class Case { kTakeQuerierLease, kAnnounceDataNode, kChangeOtherUser };

[[nodiscard]] Status CheckCase(const Principal& principal, Case request);

/// A route without a row needs an admin.
[[nodiscard]] Right RightOfAdminRoute(std::string_view method, std::string_view path);

/// Whether `principal` may send `body` to POST /execute. Bytes that are no command pass, because
/// the store refuses them with the reason.
[[nodiscard]] Status CheckCommand(const Principal& principal, std::string_view body,
                                  const store::Store& store);

}  // namespace almanac::server
