// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/access/user_operation.h"

#include <string>

#include <gtest/gtest.h>

namespace almanac::server {
namespace {

/// "action", or "action/name/password"; "!text" for an error.
std::string Read(std::string_view body, std::string_view key = "user") {
  const auto operation = ParseUserOperation(body, key);
  if (!operation) return "!" + operation.error().message;
  if (!operation->subject) return operation->action;
  return operation->action + "/" + operation->subject->name + "/" + operation->subject->password;
}

TEST(UserOperation, ReadsUsersAndRoles) {
  EXPECT_EQ(Read(R"({"action":"create","user":{"name":"ann","password":"p\u00e9","hash":"$"}})"),
            "create/ann/p\xc3\xa9");
  EXPECT_EQ(Read(R"({"action":"create","role":{"name":"r","password":5}})", "role"), "create/r/");
  EXPECT_EQ(Read(R"({"action":"create","role":{"name":"r"}})"), "create");
}

TEST(UserOperation, ReadsAsGoDoes) {
  EXPECT_EQ(Read(R"({"ACTION":"x","User":{"NAME":"ann"}})"), "x/ann/");
  EXPECT_EQ(Read(R"({"action":"x"} and whatever follows)"), "x");
  EXPECT_EQ(Read(R"({"action":"x"}{"action":"y"})"), "x");
  EXPECT_EQ(Read(R"({"action":null,"user":null,"other":[1,{}]})"), "");
  EXPECT_EQ(Read(R"({"action":"x","user":{}})"), "x//");
  EXPECT_EQ(Read("{\"action\":\"a\xff\xc3\"}"), "a\uFFFD\uFFFD");
  EXPECT_EQ(Read(R"({"action":"\ud800\ud83d\ude00\udc00\u00e9\\ud800"})"),
            "\uFFFD\U0001F600\uFFFD\u00e9\\ud800");
  EXPECT_EQ(Read("null"), "");
  EXPECT_EQ(Read("{}"), "");
}

TEST(UserOperation, ReadsPermissionsAndRefusesMalformedOnes) {
  const auto read = ParseUserOperation(
      R"({"user":{"admin":false,"roles":["r"],"permissions":{"":null,"db":["ReadData"]}}})",
      "user");
  ASSERT_TRUE(read);
  const auto user = read->subject.value_or(UserOperation::Subject{});
  EXPECT_EQ(user.admin, false);
  EXPECT_EQ(user.members, std::vector<std::string>{"r"});
  EXPECT_EQ(user.permissions,
            (model::Permissions{{"", 0}, {"db", model::BitOf(model::Permission::kReadData)}}));
  for (const std::string field :
       {R"("admin":"false")", R"("roles":"r")", R"("roles":[1])", R"("permissions":["ReadData"])",
        R"("permissions":{"":"ReadData"})", R"("permissions":{"":["readdata"]})"}) {
    EXPECT_EQ(Read("{\"user\":{" + field + "}}").substr(0, 1), "!") << field;
  }
}

TEST(UserOperation, RefusesTheRest) {
  for (const char* body :
       {"", " ", "{", "x", "[]", "5", "\"create\"", R"({"action":5})", R"({"action":"x","user":5})",
        R"({"action":"x","user":"ann"})", R"({"action":"x","user":{"name":7}})",
        R"({"action":"x","user":{"name":"a","password":[]}})", R"({"action":"x",})",
        R"({"action":"x","user":{"name":"a","hash":5}})", "{\xff}", R"({"action":"\u12)"}) {
    EXPECT_EQ(Read(body).substr(0, 1), "!") << body;
  }
  EXPECT_EQ(Read(std::string(100'000, '[')).substr(0, 1), "!");
}

}  // namespace
}  // namespace almanac::server
