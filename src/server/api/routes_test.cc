// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <map>
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "server/api/access/access_table.h"
#include "server/api/api.h"

namespace almanac::server {
namespace {

template <std::size_t... I>
void ExpectCommandRows(const std::set<std::string>& rows, std::index_sequence<I...>) {
  const auto expect = [&](int type, std::string_view name) {
    const std::string row = "command " + std::to_string(type) + " " + std::string(name);
    EXPECT_EQ(rows.count(row) + rows.count("database-" + row),
              type < model::kFirstOwnType ? 1U : 0U)
        << name;
  };
  (expect(std::variant_alternative_t<I, model::CommandVariant>::kType,
          std::variant_alternative_t<I, model::CommandVariant>::kName),
   ...);
}

// tests/openapi compares the rights with the documentation and with running servers.
TEST(AccessTable, NamesEveryCommandOfTheProtocolOnce) {
  std::set<std::string> rows;
  for (const AccessRow& row : AccessTable()) {
    EXPECT_TRUE(rows.insert(std::string(row.kind) + " " + row.name).second) << row.name;
  }
  ExpectCommandRows(rows, std::make_index_sequence<std::variant_size_v<model::CommandVariant>>());
}

TEST(AccessTable, AnAdminRouteWithoutARowNeedsAnAdmin) {
  EXPECT_EQ(RightOfAdminRoute("GET", "/new"), Right::kAdmin);
}

TEST(Routes, AreNamedOnce) {
  std::map<std::string, int> count;
  for (const Route& route : Routes()) {
    EXPECT_EQ(++count[std::string(route.method) + " " + std::string(route.path)], 1) << route.path;
  }
}

}  // namespace
}  // namespace almanac::server
