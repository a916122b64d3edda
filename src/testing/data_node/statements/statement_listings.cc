// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/statements/statement_listings.h"

#include <boost/json.hpp>

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "base/go/go_duration.h"
#include "testing/data_node/statements/influxql.h"

namespace almanac::testing {
namespace {

using Rows = boost::json::array;

/// A list that holds one series. An empty name and an empty list of rows are omitted.
Rows OneSeries(const std::string& name, Rows columns, Rows values) {
  boost::json::object series;
  if (!name.empty()) series["name"] = name;
  series["columns"] = std::move(columns);
  if (!values.empty()) series["values"] = std::move(values);
  Rows list;
  list.emplace_back(std::move(series));
  return list;
}

Rows ListDatabases(const model::PublicState& state, const model::User* user) {
  Rows rows;
  state.databases.ForEach([&](const model::Database& database) {
    if (HasPrivilege(user, database.name, kReadPrivilege | kWritePrivilege)) {
      rows.emplace_back(Rows(1, boost::json::string(database.name)));
    }
  });
  return OneSeries("databases", Rows(1, "name"), std::move(rows));
}

Result<Rows> ListPolicies(const model::PublicState& state, const std::string& name) {
  const model::Database* database = state.databases.Find(name);
  if (database == nullptr) return Fail(ErrorCode::kNotFound, "database not found: " + name);
  Rows rows;
  database->retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
    rows.emplace_back(Rows{policy.name, FormatGoDuration(Duration(policy.duration)),
                           FormatGoDuration(Duration(policy.shard_group_duration)),
                           policy.replica_n, policy.name == database->default_retention_policy});
  });
  return OneSeries("", {"name", "duration", "shardGroupDuration", "replicaN", "default"},
                   std::move(rows));
}

Rows ListUsers(const model::PublicState& state) {
  Rows rows;
  state.users.ForEach(
      [&](const model::User& user) { rows.emplace_back(Rows{user.name, user.admin}); });
  return OneSeries("", {"user", "admin"}, std::move(rows));
}

Result<Rows> ListGrants(const model::PublicState& state, const std::string& name) {
  constexpr std::array kNames{"NO PRIVILEGES", "READ", "WRITE", "ALL PRIVILEGES"};
  const model::User* user = state.users.Find(name);
  if (user == nullptr) return Fail(ErrorCode::kNotFound, "user not found");
  Rows rows;
  user->grants.ForEach([&](const model::Grant& grant) {
    const auto at = static_cast<std::size_t>(grant.privilege);
    rows.emplace_back(Rows{grant.database, at < kNames.size() ? kNames.at(at) : ""});
  });
  return OneSeries("", {"database", "privilege"}, std::move(rows));
}

Rows ListContinuousQueries(const model::PublicState& state) {
  Rows series;
  state.databases.ForEach([&](const model::Database& database) {
    Rows rows;
    database.continuous_queries.ForEach([&](const model::ContinuousQuery& query) {
      rows.emplace_back(Rows{query.name, query.query});
    });
    series.push_back(OneSeries(database.name, {"name", "query"}, std::move(rows)).front());
  });
  return series;
}

Rows ListSubscriptions(const model::PublicState& state) {
  Rows series;
  state.databases.ForEach([&](const model::Database& database) {
    Rows rows;
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.subscriptions.ForEach([&](const model::Subscription& subscription) {
        const Rows destinations(subscription.destinations.begin(), subscription.destinations.end());
        rows.emplace_back(Rows{policy.name, subscription.name, subscription.mode, destinations});
      });
    });
    if (rows.empty()) return;
    const Rows columns{"retention_policy", "name", "mode", "destinations"};
    series.push_back(OneSeries(database.name, columns, std::move(rows)).front());
  });
  return series;
}

}  // namespace

bool HasPrivilege(const model::User* user, std::string_view database, std::int32_t privilege) {
  if (user == nullptr || user->admin) return true;
  const model::Grant* grant = user->grants.Find(database);
  return grant != nullptr && (grant->privilege & privilege) != 0;
}

std::optional<Result<boost::json::array>> AnswerListing(std::string_view statement,
                                                        const model::PublicState& state,
                                                        const model::User* user) {
  std::vector<std::string> w;
  const auto is = [&](std::string_view pattern) { return MatchInfluxql(statement, pattern, &w); };
  if (is("SHOW DATABASES")) return Result<Rows>(ListDatabases(state, user));
  if (is("SHOW RETENTION POLICIES ON ?")) return ListPolicies(state, w[0]);
  if (is("SHOW USERS")) return Result<Rows>(ListUsers(state));
  if (is("SHOW GRANTS FOR ?")) return ListGrants(state, w[0]);
  if (is("SHOW CONTINUOUS QUERIES")) return Result<Rows>(ListContinuousQueries(state));
  if (is("SHOW SUBSCRIPTIONS")) return Result<Rows>(ListSubscriptions(state));
  return std::nullopt;
}

}  // namespace almanac::testing
