// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "almanac/authorization.h"

#include <optional>

namespace almanac {
namespace {

ClientError Denied(std::string text) {
  return ClientError{ClientErrorCode::kUnauthorized, std::move(text)};
}

/// What is missing for one statement; nothing if it may run.
std::optional<std::string> Missing(UserView user, const StatementNeeds& statement,
                                   std::string_view database) {
  for (const RequiredPrivilege& needed : statement.privileges) {
    if (needed.admin) return "statement '" + statement.text + "', requires admin privilege";
    const std::string_view on = needed.database.empty() ? database : needed.database;
    if (!user.May(needed.privilege, on)) {
      return "statement '" + statement.text + "', requires " +
             std::string(PrivilegeText(needed.privilege)) + " on " + std::string(on);
    }
  }
  return std::nullopt;
}

}  // namespace

Expected<void> AuthorizeQuery(const Metadata& metadata, UserView user,
                              const std::vector<StatementNeeds>& statements,
                              std::string_view database) {
  if (metadata.user_count() == 0) {
    if (!statements.empty() && statements.front().creates_admin_user) return {};
    return Denied("create admin user first or disable authentication");
  }
  if (!user) return Denied("no user provided");
  if (user.is_admin()) return {};
  for (const StatementNeeds& statement : statements) {
    if (const auto missing = Missing(user, statement, database)) {
      return Denied(std::string(user.name()) + " not authorized to execute " + *missing);
    }
  }
  return {};
}

Expected<void> AuthorizeDatabase(UserView user, Privilege privilege, std::string_view database) {
  if (!user) return Denied("no user provided");
  if (user.May(privilege, database)) return {};
  return Denied("user \"" + std::string(user.name()) + "\", requires " +
                std::string(PrivilegeText(privilege)) + " for database \"" + std::string(database) +
                "\"");
}

Expected<void> AuthorizeWrite(const Metadata& metadata, std::string_view username,
                              std::string_view database) {
  const UserView user = metadata.FindUser(username);
  if (user && user.May(Privilege::kWrite, database)) return {};
  return Denied(std::string(username) + " not authorized to write to " + std::string(database));
}

}  // namespace almanac
