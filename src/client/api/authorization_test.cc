// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "almanac/authorization.h"

#include <gtest/gtest.h>

#include "model/cluster.h"

namespace almanac {
namespace {

Metadata MetadataWith(std::vector<model::User> users) {
  model::PublicState state;
  state.users = model::Users::FromVector(std::move(users));
  return Metadata(std::make_shared<const model::Cluster>(std::move(state), model::PrivateState{}));
}

model::User UserWith(std::string name, bool admin, std::vector<model::Grant> grants) {
  model::User user;
  user.name = std::move(name);
  user.admin = admin;
  user.grants = model::Grants::FromVector(grants);
  return user;
}

StatementNeeds Needs(std::string text, RequiredPrivilege privilege) {
  return StatementNeeds{std::move(text), {std::move(privilege)}, false};
}

TEST(Authorization, WithoutUsersOnlyTheFirstAdminMayBeMade) {
  const Metadata nobody = MetadataWith({});
  const auto denied = AuthorizeQuery(nobody, {}, {Needs("SHOW DATABASES", {})}, "db");
  ASSERT_FALSE(denied);
  EXPECT_EQ(denied.error().code, ClientErrorCode::kUnauthorized);
  EXPECT_EQ(denied.error().message, "create admin user first or disable authentication");
  StatementNeeds create = Needs("CREATE USER", {true, "", Privilege::kAll});
  create.creates_admin_user = true;
  EXPECT_TRUE(AuthorizeQuery(nobody, {}, {create}, ""));
}

TEST(Authorization, PrivilegesMatchExactlyOrAreAll) {
  const Metadata metadata = MetadataWith(
      {UserWith("root", true, {}), UserWith("u", false, {{"r", 1, {}}, {"a", 3, {}}})});
  const UserView user = metadata.FindUser("u");
  EXPECT_TRUE(AuthorizeQuery(metadata, user, {Needs("S", {false, "", Privilege::kRead})}, "r"));
  EXPECT_TRUE(AuthorizeQuery(metadata, user, {Needs("S", {false, "a", Privilege::kWrite})}, "r"));
  const auto write =
      AuthorizeQuery(metadata, user, {Needs("S", {false, "", Privilege::kWrite})}, "r");
  ASSERT_FALSE(write);
  EXPECT_EQ(write.error().message,
            "u not authorized to execute statement 'S', requires WRITE on r");
  const auto admin = AuthorizeQuery(metadata, user, {Needs("S", {true, "", Privilege::kAll})}, "a");
  ASSERT_FALSE(admin);
  EXPECT_EQ(admin.error().message,
            "u not authorized to execute statement 'S', requires admin privilege");
  EXPECT_TRUE(AuthorizeQuery(metadata, metadata.FindUser("root"),
                             {Needs("S", {true, "", Privilege::kAll})}, "a"));
  const auto nobody = AuthorizeQuery(metadata, {}, {Needs("S", {})}, "a");
  ASSERT_FALSE(nobody);
  EXPECT_EQ(nobody.error().message, "no user provided");
}

TEST(Authorization, DatabaseAndWriteChecks) {
  const Metadata metadata = MetadataWith({UserWith("u", false, {{"w", 2, {}}})});
  EXPECT_TRUE(AuthorizeWrite(metadata, "u", "w"));
  const auto write = AuthorizeWrite(metadata, "u", "x");
  ASSERT_FALSE(write);
  EXPECT_EQ(write.error().message, "u not authorized to write to x");
  EXPECT_FALSE(AuthorizeWrite(metadata, "nobody", "w"));
  const auto read = AuthorizeDatabase(metadata.FindUser("u"), Privilege::kRead, "w");
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().message, "user \"u\", requires READ for database \"w\"");
}

}  // namespace
}  // namespace almanac
