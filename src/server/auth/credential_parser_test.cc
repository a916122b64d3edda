// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/auth/credential_parser.h"

#include <string>

#include <gtest/gtest.h>

#include "base/random.h"
#include "base/text/base64.h"

namespace almanac::server {
namespace {

/// "user|password", "bearer|token", "none" or "unreadable".
std::string Parsed(const std::string& header, const std::string& query = "") {
  http::Request request;
  request.raw_query = query;
  if (!header.empty()) request.headers.Set("Authorization", header);
  const PresentedCredentials presented = ParseCredentials(request);
  if (const auto* pair = std::get_if<PasswordCredentials>(&presented)) {
    return pair->user + "|" + pair->password;
  }
  if (const auto* bearer = std::get_if<BearerCredentials>(&presented)) {
    return "bearer|" + bearer->token;
  }
  return std::holds_alternative<NoCredentials>(presented) ? "none" : "unreadable";
}

std::string Basic(const std::string& pair) {
  return "Basic " + Base64Encode(pair, Base64::kStandard);
}

TEST(CredentialParser, ReadsTheThreeFormsOfTheHeader) {
  EXPECT_EQ(Parsed("Bearer a.b.c"), "bearer|a.b.c");
  EXPECT_EQ(Parsed("Token joe:a:b"), "joe|a:b");
  EXPECT_EQ(Parsed("Token joe:"), "joe|");
  EXPECT_EQ(Parsed(Basic("joe:pa:ss word")), "joe|pa:ss word");
  EXPECT_EQ(Parsed(Basic(":x")), "|x");
}

TEST(CredentialParser, BasicAloneIsNotCaseSensitive) {
  EXPECT_EQ(Parsed("bAsIc am9lOmpvZQ=="), "joe|joe");
  EXPECT_EQ(Parsed("token joe:joe"), "unreadable");
  EXPECT_EQ(Parsed("bearer a.b.c"), "unreadable");
}

TEST(CredentialParser, WhatDoesNotFitIsUnreadable) {
  for (const char* header : {"Bearer", "Bearer a b", "Bearer  a", "Token joe", "Token joe:a b",
                             "Basic", "Basic !!!", "Basic am9l", "Basic  am9lOmpvZQ==", "x"}) {
    EXPECT_EQ(Parsed(header), "unreadable") << header;
  }
  EXPECT_EQ(Parsed(""), "none");
}

TEST(CredentialParser, TheQueryWinsWhereBothAreThere) {
  EXPECT_EQ(Parsed("Bearer a.b.c", "u=ann&p=x"), "ann|x");
  EXPECT_EQ(Parsed("Bearer a.b.c", "u=ann&p="), "bearer|a.b.c");
  EXPECT_EQ(Parsed("Bearer a.b.c", "u=ann"), "bearer|a.b.c");
  EXPECT_EQ(Parsed("", "u=ann"), "none");
  EXPECT_EQ(Parsed("", "p=a+b%3a&u=d%C3%A9e&u=other"),
            "d\xc3\xa9"
            "e|a b:");
}

TEST(CredentialParser, TakesAnyBytes) {
  SeededRandom random(11);
  for (int i = 0; i < 20'000; ++i) {
    std::string text = random.Chance(0.5) ? "Basic " : random.Chance(0.5) ? "Token " : "";
    for (std::uint64_t n = random.Below(40); n > 0; --n) {
      text += static_cast<char>(random.Below(256));
    }
    (void)Parsed(text, random.Chance(0.5) ? text : "");
  }
}

}  // namespace
}  // namespace almanac::server
