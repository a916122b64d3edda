// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The access table, one row a line: kind, two words of name, right, and the permission that gives
// the right or "-".
//
// Layer: tests/openapi.
#include <iostream>
#include <string>

#include "admin/admin_service.h"
#include "server/api/access/access_table.h"

namespace almanac {
namespace {

void Print(const server::AccessRow& row) {
  const auto permission = server::PermissionOf(row.right);
  std::cout << row.kind << " " << row.name << " " << server::RightName(row.right) << " "
            << (permission ? model::PermissionName(*permission) : "-") << "\n";
}

void PrintAll() {
  for (const server::AccessRow& row : server::AccessTable()) {
    if (row.kind != "admin") Print(row);
  }
  // From the service's own list, so that a route without a row shows up.
  for (const admin::AdminRoute& route : admin::AdminRoutes()) {
    Print({"admin", std::string(route.method) + " " + std::string(route.path),
           server::RightOfAdminRoute(route.method, route.path)});
  }
}

}  // namespace
}  // namespace almanac

int main() {
  almanac::PrintAll();
  return std::cout.flush() ? 0 : 1;
}
