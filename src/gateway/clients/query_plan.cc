// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/query_plan.h"

#include <algorithm>
#include <initializer_list>

#include "influxql/statements.h"

namespace almanac::gateway {
namespace {

using influxql::Statement;

/// A user's request may name this many databases that the node does not check.
constexpr std::size_t kCheckedDatabasesMax = 1000;

void AddDatabase(const std::string& name, DatabaseNames* names) {
  if (!name.empty() && names->size() <= kCheckedDatabasesMax) names->insert(name);
}

void AddDatabases(const std::vector<influxql::Measurement>& measurements,
                  const std::string& otherwise, DatabaseNames* names) {
  for (const influxql::Measurement& each : measurements) {
    AddDatabase(each.database.empty() ? otherwise : each.database, names);
  }
}

void PlanShow(const Statement& show, const std::string& database, QueryPlan* plan) {
  const std::string& base = show.on.empty() ? database : show.on;
  const bool uses_sources = show.kind != Statement::Kind::kShowNames;
  DatabaseNames read;
  if (uses_sources) AddDatabases(show.sources, base, &read);
  if (read.empty() && !show.is_on_all) AddDatabase(base, &read);
  for (const std::string& name : read) {
    AddDatabase(name, &plan->databases);
    // The node checks the base of the other statements.
    if (name != base || show.kind == Statement::Kind::kCardinality) {
      AddDatabase(name, &plan->rights.reads);
    }
  }
  if (show.is_on_all) plan->rights.needs_admin = "it lists all databases";
  if (uses_sources && !show.has_exact_names) {
    plan->rights.needs_admin = "it does not name its database and its sources plainly";
  }
  plan->reads_shards = true;
}

// The node gives the request's database to a measurement that names none, and later runs the query
// without any check.
void PlanContinuousQuery(const Statement& query, const std::string& database, Rights* rights) {
  const std::string& base = database.empty() ? query.on : database;
  AddDatabases(query.sources, base, &rights->reads);
  AddDatabases(query.targets, base, &rights->writes);
  if (!query.has_exact_names || query.may_print_differently) {
    rights->needs_admin =
        "the continuous query has a parameter, a quoted function, an unusual name after DISTINCT, "
        "or a source or target that is not named plainly";
  }
}

bool MentionsAny(std::string_view text, std::initializer_list<std::string_view> words) {
  const auto is_same = [](char a, char b) { return EqualsIgnoreCase({&a, 1}, {&b, 1}); };
  return std::ranges::any_of(words, [&](std::string_view word) {
    return !std::ranges::search(text, word, is_same).empty();
  });
}

void PlanInfluxQl(const ClientRequest& request, QueryPlan* plan) {
  influxql::StatementReader reader(request.text);
  while (const std::optional<Statement> statement = reader.Next()) {
    using enum Statement::Kind;
    if (statement->kind == kSelect) {
      AddDatabases(statement->sources, request.database, &plan->databases);
      if (!statement->has_exact_names) AddDatabase(request.database, &plan->databases);
      plan->reads_shards = true;
    } else if (statement->kind <= kCardinality) {
      PlanShow(*statement, request.database, plan);
    } else if (statement->kind == kCreateQuery) {
      PlanContinuousQuery(*statement, request.database, &plan->rights);
    }
    if (statement->kind == kDelete) plan->deletes = true;
    if (statement->has_into) plan->writes = true;
    if (statement->kind == kShowCluster) plan->rights.needs_monitor = true;
    if (statement->kind > kCardinality || statement->has_into) plan->may_forward = false;
  }
  if (plan->rights.reads.size() + plan->rights.writes.size() > kCheckedDatabasesMax) {
    plan->rights.needs_admin = "it names too many databases";
  }
  if (reader.is_whole()) return;
  plan->may_forward = false;
  if (request.text.contains('\0') && MentionsAny(request.text, {"delete", "drop"}))
    plan->deletes = true;
  // Any other mistake gets the node's own error.
  if (request.text.contains('\0') || MentionsAny(request.text, {"show", "continuous"})) {
    plan->rights.needs_admin = "its text has an invalid character, or an open quote or parenthesis";
  }
}

}  // namespace

std::string Rights::Probe() const {
  if (needs_monitor || !needs_admin.empty()) return "SHOW GRANTS FOR \"\"";
  std::string text(kFailingStatement);
  for (const std::string& name : reads) {
    text += ";SHOW RETENTION POLICIES ON " + influxql::QuoteName(name);
  }
  // Only its target needs WRITE, and EXPLAIN would write nothing even if it ran.
  for (const std::string& name : writes) {
    text += ";EXPLAIN SELECT v INTO " + influxql::QuoteName(name) + "..m FROM " +
            influxql::QuoteName(reads.empty() ? name : *reads.begin()) + "..m";
  }
  return text;
}

std::string Rights::Denial() const {
  std::string text =
      "error authorizing query: not authorized to execute this request, which requires ";
  if (!needs_admin.empty()) return text + "admin privilege, because " + needs_admin;
  if (needs_monitor) return text + "admin privilege or the permission Monitor";
  std::string_view joint;
  for (const auto& [right, names] : {std::pair("READ on ", &reads), {"WRITE on ", &writes}}) {
    for (const std::string& name : *names) {
      text += std::string(std::exchange(joint, " and ")) + right + influxql::QuoteName(name);
    }
  }
  return text;
}

QueryPlan PlanQuery(const ClientRequest& request) {
  QueryPlan plan{.may_forward = !request.needs_own_node};
  if (request.kind == ClientRequest::Kind::kInfluxQl) {
    PlanInfluxQl(request, &plan);
  } else {
    plan.reads_shards = true;
    plan.databases = request.buckets;
    if (request.kind == ClientRequest::Kind::kRemoteRead)
      AddDatabase(request.database, &plan.databases);
  }
  // Such a query asks for the node's own copies, whatever they lack.
  if (request.names_node) plan.reads_shards = false;
  return plan;
}

}  // namespace almanac::gateway
