// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Who may do what, by the users in one version of the metadata.
//
// Layer: include/almanac, the public interface. Pure functions; the texts are the protocol's.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "almanac/error.h"
#include "almanac/metadata.h"

namespace almanac {

struct RequiredPrivilege {
  bool admin = false;
  std::string database;  ///< "" is the query's default database.
  Privilege privilege = Privilege::kNone;
};

/// One statement of a query, as its parser describes it.
struct StatementNeeds {
  std::string text;  ///< As errors quote it; without passwords.
  std::vector<RequiredPrivilege> privileges;
  /// CREATE USER .. WITH ALL PRIVILEGES. While there are no users, a query must begin with it; as
  /// in InfluxDB, its other statements are then not checked.
  bool creates_admin_user = false;
};

/// Whether `user` (false: nobody) may run these statements against `database`. kUnauthorized with
/// the text for the client.
[[nodiscard]] Expected<void> AuthorizeQuery(const Metadata& metadata, UserView user,
                                            const std::vector<StatementNeeds>& statements,
                                            std::string_view database);

/// kUnauthorized: `user "u", requires READ for database "db"`.
[[nodiscard]] Expected<void> AuthorizeDatabase(UserView user, Privilege privilege,
                                               std::string_view database);

/// kUnauthorized: `u not authorized to write to db`.
[[nodiscard]] Expected<void> AuthorizeWrite(const Metadata& metadata, std::string_view username,
                                            std::string_view database);

}  // namespace almanac
