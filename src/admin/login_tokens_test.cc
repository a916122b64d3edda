// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "admin/login_tokens.h"

#include <gtest/gtest.h>

#include "base/text/base64.h"

namespace almanac::admin {
namespace {

constexpr Instant kSignedIn{std::chrono::hours(1)};
constexpr const char* kAnn = "Basic YW5uOnNlY3JldA==";

TEST(LoginTokens, OpensWhatItSealedAndShowsNothingOfIt) {
  LoginTokens tokens(LoginKey{});
  const std::string token = tokens.Seal({kAnn, kSignedIn}, kSignedIn);
  EXPECT_EQ(tokens.Open(token, kSignedIn).value_or(Login{}).authorization, kAnn);
  EXPECT_EQ(Base64Decode(token, Base64::kUrl).value_or(kAnn).find("YW5u"), std::string::npos);
  EXPECT_NE(tokens.Seal({kAnn, kSignedIn}, kSignedIn), token);
  EXPECT_EQ(tokens.Seal({std::string(150, 'x'), kSignedIn}, kSignedIn).size(), token.size());
}

TEST(LoginTokens, RefusesChangedTruncatedAndForeignTokens) {
  LoginTokens tokens(LoginKey{});
  const std::string token = tokens.Seal({kAnn, kSignedIn}, kSignedIn);
  // The last character has bits that carry no byte.
  for (std::size_t at = 0; at + 1 < token.size(); ++at) {
    std::string changed = token;
    changed[at] = token[at] == 'A' ? 'B' : 'A';
    EXPECT_FALSE(tokens.Open(changed, kSignedIn).has_value()) << at;
    EXPECT_FALSE(tokens.Open(token.substr(0, at), kSignedIn).has_value()) << at;
  }
  EXPECT_FALSE(LoginTokens(LoginKey{std::byte{1}}).Open(token, kSignedIn).has_value());
}

TEST(LoginTokens, ExpiresUnlessRenewedAndRenewalsEnd) {
  LoginTokens tokens(LoginKey{});
  std::string token = tokens.Seal({kAnn, kSignedIn}, kSignedIn);
  EXPECT_FALSE(tokens.Open(token, kSignedIn + kLoginTokenLifetime).has_value());
  Instant now = kSignedIn;
  for (; now <= kSignedIn + 2 * kLoginLifetime; now += std::chrono::minutes(20)) {
    const auto login = tokens.Open(token, now);
    if (!login) break;
    token = tokens.Seal(*login, now);
  }
  EXPECT_TRUE(now == kSignedIn + kLoginLifetime);
}

TEST(LoginTokens, ASignOutEndsTheTokensOfItsSignInAlone) {
  LoginTokens tokens(LoginKey{});
  const Instant later = kSignedIn + std::chrono::minutes(1);
  const std::string first = tokens.Seal({kAnn, kSignedIn, 1}, kSignedIn);
  const std::string second = tokens.Seal({kAnn, later, 1}, later);
  const std::string elsewhere = tokens.Seal({kAnn, kSignedIn, 2}, kSignedIn);
  tokens.SignOut(1, later);
  tokens.SignOut(3, later + kLoginTokenLifetime / 2);
  EXPECT_FALSE(tokens.Open(first, later).has_value());
  EXPECT_FALSE(tokens.Open(second, later + kLoginTokenLifetime / 2).has_value());
  EXPECT_TRUE(tokens.Open(elsewhere, later).has_value());
}

TEST(LoginTokens, ManySignOutsReviveNoToken) {
  LoginTokens tokens(LoginKey{});
  const std::string token = tokens.Seal({kAnn, kSignedIn, 0}, kSignedIn);
  for (std::uint64_t id = 0; id <= kSignOutsMax + 1; ++id) tokens.SignOut(id, kSignedIn);
  EXPECT_FALSE(tokens.Open(token, kSignedIn).has_value());
  const Instant later = kSignedIn + std::chrono::seconds(1);
  EXPECT_TRUE(tokens.Open(tokens.Seal({kAnn, later, 0}, later), later).has_value());
}

}  // namespace
}  // namespace almanac::admin
