// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/output/access_tables.h"

#include <vector>

#include <boost/json.hpp>

#include "base/text/lists.h"
#include "ctl/output/table.h"
#include "http/json_fields.h"
#include "model/access/permissions.h"

namespace almanac::ctl {
namespace {

std::string ListCell(const std::vector<std::string>& items, std::size_t shown_max,
                     std::string_view separator = ", ") {
  return items.empty() ? "-" : AbridgeList(items, shown_max, separator);
}

/// Pairs of a scope and its permissions.
std::vector<TableRow> ScopeRows(const boost::json::object& grantee) {
  std::vector<TableRow> rows;
  const boost::json::object* scopes = http::FindJsonObject(grantee, "permissions");
  if (scopes == nullptr) return rows;
  for (const auto& scope : *scopes) {
    const std::string database(scope.key().data(), scope.key().size());
    const std::vector<std::string> names = http::JsonTexts(*scopes, database);
    rows.push_back(
        {database.empty() ? "cluster-wide" : "database " + database,
         names.size() == model::kPermissionCount ? "all" : ListCell(names, names.size())});
  }
  return rows;
}

}  // namespace

Status PrintGrantees(std::string_view body, const std::string& kind, bool in_detail,
                     std::ostream& out) {
  boost::json::error_code error;
  const boost::json::value parsed = boost::json::parse({body.data(), body.size()}, error);
  const boost::json::value none = boost::json::array();
  const boost::json::value* list = nullptr;
  if (!error && parsed.is_object()) {
    list = parsed.get_object().empty() ? &none : parsed.get_object().if_contains(kind + "s");
  }
  if (list == nullptr || !list->is_array()) {
    return Fail(ErrorCode::kCorrupt,
                "the response to GET /" + kind + " is not a list of " + kind + "s");
  }
  constexpr std::size_t kShownInList = 3;
  const bool is_user = kind == "user";
  const std::string members_title = is_user ? "Roles" : "Users";
  std::vector<TableRow> rows;
  if (!in_detail) rows.push_back({"Name", members_title, "Permissions"});
  for (const boost::json::value& each : list->get_array()) {
    const boost::json::object* grantee = each.if_object();
    if (grantee == nullptr) continue;
    const auto members = http::JsonTexts(*grantee, is_user ? "roles" : "users");
    const bool is_admin = grantee->contains("admin");
    const std::vector<TableRow> scopes = ScopeRows(*grantee);
    if (in_detail) {
      rows.push_back({"Name", http::JsonText(*grantee, "name")});
      if (is_user) rows.push_back({"Admin", is_admin ? "yes" : "no"});
      rows.push_back({members_title, ListCell(members, members.size())});
      rows.insert(rows.end(), scopes.begin(), scopes.end());
      continue;
    }
    std::vector<std::string> held;
    held.reserve(scopes.size());
    for (const TableRow& scope : scopes) held.push_back(scope[0] + ": " + scope[1]);
    rows.push_back({http::JsonText(*grantee, "name"), ListCell(members, kShownInList),
                    is_admin ? "admin" : ListCell(held, kShownInList, "; ")});
  }
  PrintSpaceTable(rows, out);
  return {};
}

}  // namespace almanac::ctl
