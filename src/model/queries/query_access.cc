// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/queries/query_access.h"
#include "influxql/statements.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace almanac::model {
namespace {

/// As a data node decides it.
bool MayReadDatabase(const User& user, std::string_view database) {
  const Grant* grant = user.grants.Find(database);
  return user.admin || (grant != nullptr && (grant->privilege == 1 || grant->privilege == 3));
}

}  // namespace

std::optional<std::set<std::string>> FindSourceDatabases(std::string_view database,
                                                         std::string_view statement) {
  return influxql::ReadStoredQuery(database, statement)
      .transform([](const influxql::Statement& query) {
        std::set<std::string> databases;
        for (const influxql::Measurement& source : query.sources) databases.insert(source.database);
        return databases;
      });
}

std::optional<QueryLeak> FindQueryLeak(const PublicState& state, std::string_view database,
                                       std::string_view statement) {
  const auto sources = FindSourceDatabases(database, statement);
  std::optional<QueryLeak> leak;
  state.users.ForEach([&](const User& user) {
    if (leak || user.admin || !MayReadDatabase(user, database)) return;
    if (!sources) {
      leak = {user.name, std::nullopt};
      return;
    }
    const auto denied = std::ranges::find_if_not(
        *sources, [&](const std::string& source) { return MayReadDatabase(user, source); });
    if (denied != sources->end()) leak = {user.name, *denied};
  });
  return leak;
}

}  // namespace almanac::model
