// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "credentials/token.h"

#include <gtest/gtest.h>
#include <openssl/hmac.h>

#include "base/random.h"
#include "base/text/base64.h"

namespace almanac::credentials {
namespace {

constexpr std::string_view kGolden =
    "eyJhbGciOiJIUzUxMiIsInR5cCI6IkpXVCJ9.eyJleHAiOjE3MDAwMDAwMDAsInVzZXJuYW1lIjoiIn0."
    "OQ0AJKXX2m2Uo3RZmv_Ldz9e50JCarFQpfzot1j1G_AgCh_jGXznwllVnWq1kMlTiaJg-qATbxxZvkyqO7bsGg";

WallTime At(double seconds) { return {static_cast<std::int64_t>(seconds * 1e9)}; }

std::string Encode(std::string_view bytes) { return Base64Encode(bytes, Base64::kUrl); }

/// Signed by other code than the one under test.
std::string Signed(std::string_view header, std::string_view claims, std::string_view secret,
                   const EVP_MD* digest = EVP_sha512()) {
  const std::string part = Encode(header) + "." + Encode(claims);
  unsigned char mac[EVP_MAX_MD_SIZE];
  unsigned n = 0;
  HMAC(digest, secret.data(), static_cast<int>(secret.size()),
       reinterpret_cast<const unsigned char*>(part.data()), part.size(), mac, &n);
  return part + "." + Encode({reinterpret_cast<const char*>(mac), n});
}

bool Accepts(std::string_view text, std::string_view secret, WallTime now) {
  const auto token = UnverifiedToken::Parse(text);
  return token.has_value() && token->Verify(secret, now).has_value();
}

constexpr std::string_view kHs512 = R"({"alg":"HS512","typ":"JWT"})";

TEST(Token, SignsTheGoldenToken) { EXPECT_EQ(SignToken("s", "", At(1700000000)), kGolden); }

TEST(Token, VerifiesUntilItExpiresWithoutLeeway) {
  EXPECT_TRUE(Accepts(kGolden, "s", At(1699999999)));
  EXPECT_TRUE(Accepts(kGolden, "s", At(1700000000)));
  EXPECT_FALSE(Accepts(kGolden, "s", At(1700000000.001)));
  EXPECT_FALSE(Accepts(kGolden, "t", At(1699999999)));
  EXPECT_FALSE(Accepts(kGolden, "", At(1699999999)));
}

TEST(Token, CarriesAnyUserName) {
  const std::string name = "d\xc3\xa9\"e\\<\n";
  const auto token = UnverifiedToken::Parse(SignToken("user secret", name, At(100)));
  ASSERT_TRUE(token.has_value());
  EXPECT_EQ(token->username(), name);
  EXPECT_TRUE(token->Verify("user secret", At(99)).has_value());
}

TEST(Token, TheHmacFamilyAloneIsVerified) {
  const std::string_view claims = R"({"username":"","exp":100})";
  EXPECT_TRUE(Accepts(Signed(R"({"alg":"HS256"})", claims, "s", EVP_sha256()), "s", At(1)));
  EXPECT_TRUE(Accepts(Signed(R"({"alg":"HS384"})", claims, "s", EVP_sha384()), "s", At(1)));
  EXPECT_TRUE(Accepts(Signed(R"({"alg":"HS512"})", claims, "s"), "s", At(1)));
  for (const char* header : {R"({"alg":"none"})", R"({"alg":"RS256"})", R"({"alg":"ES512"})"}) {
    const auto token = UnverifiedToken::Parse(Signed(header, claims, "s"));
    ASSERT_TRUE(token.has_value()) << header;
    EXPECT_EQ(token->Verify("s", At(1)).error().message, "signature is invalid") << header;
  }
  EXPECT_FALSE(Accepts(Signed(R"({"alg":"HS256"})", claims, "s", EVP_sha512()), "s", At(1)));
  EXPECT_FALSE(Accepts(Encode(kHs512) + "." + Encode(claims) + ".", "s", At(1)));
}

TEST(Token, WhatIsNoTokenIsToldApart) {
  const auto text_of = [](std::string_view text) {
    const auto token = UnverifiedToken::Parse(text);
    return token.has_value() ? std::string() : token.error().message;
  };
  const std::string segments = "token is malformed: token contains an invalid number of segments";
  EXPECT_EQ(text_of(""), segments);
  EXPECT_EQ(text_of("abc"), segments);
  EXPECT_EQ(text_of("a.b"), segments);
  EXPECT_EQ(text_of("a.b.c.d"), segments);
  EXPECT_EQ(text_of("!!.b.c"), "token is malformed: failed to decode token header");
  EXPECT_EQ(text_of("aaaa.b.c"), "token is malformed: failed to unmarshal token header");
  EXPECT_EQ(text_of(Encode(kHs512) + ".!.c"), "token is malformed: failed to decode token claims");
  EXPECT_EQ(text_of(Encode(kHs512) + "." + Encode("[]") + ".c"),
            "token is malformed: failed to unmarshal token claims");
  EXPECT_EQ(text_of(Signed("{}", "{}", "s")),
            "token is unverifiable: signing method (alg) is unspecified.");
  EXPECT_EQ(text_of(Signed(R"({"alg":"hs512"})", "{}", "s")),
            "token is unverifiable: signing method (alg) is unavailable.");
}

TEST(Token, TheUserNameIsAStringOrNothing) {
  for (const char* claims :
       {"{}", R"({"username":5})", R"({"username":null})", R"({"username":[]})"}) {
    const auto token = UnverifiedToken::Parse(Signed(kHs512, claims, "s"));
    ASSERT_TRUE(token.has_value()) << claims;
    EXPECT_FALSE(token->username().has_value()) << claims;
  }
}

TEST(Token, ClaimsThatMakeItInvalid) {
  for (const char* claims :
       {R"({"username":""})", R"({"username":"","exp":0})", R"({"username":"","exp":-5})",
        R"({"username":"","exp":null})", R"({"username":"","exp":"100"})",
        R"({"username":"","exp":true})", R"({"username":"","exp":9})",
        R"({"username":"","exp":9223372037})", R"({"username":"","exp":1e300})",
        R"({"username":"","exp":100,"nbf":11})", R"({"username":"","exp":100,"nbf":"9"})",
        R"({"username":"","exp":100,"nbf":1e300})", R"({"username":"","exp":100,"aud":"me"})",
        R"({"username":"","exp":100,"aud":[]})"}) {
    EXPECT_FALSE(Accepts(Signed(kHs512, claims, "s"), "s", At(10))) << claims;
  }
}

TEST(Token, ClaimsThatDoNotMatter) {
  for (const char* claims :
       {R"({"username":"","exp":100,"nbf":10})", R"({"username":"","exp":10.5,"nbf":-1})",
        R"({"username":"","exp":100,"iat":5000})", R"({"username":"","exp":9223372036})",
        R"({"username":"","exp":100,"iss":"me","sub":"x","aud":null,"nbf":null})"}) {
    EXPECT_TRUE(Accepts(Signed(kHs512, claims, "s"), "s", At(10))) << claims;
  }
}

TEST(Token, NoChangeOfAByteIsAccepted) {
  const std::string good = SignToken("s", "ann", At(100));
  SeededRandom random(3);
  for (std::size_t at = 0; at + 1 < good.size(); ++at) {
    std::string bad = good;
    bad[at] = static_cast<char>(bad[at] ^ static_cast<char>(1 + random.Below(255)));
    EXPECT_FALSE(Accepts(bad, "s", At(10))) << at;
  }
}

TEST(Token, GarbageIsRefusedAndHarmless) {
  SeededRandom random(5);
  for (int i = 0; i < 20'000; ++i) {
    std::string text;
    for (std::uint64_t n = random.Below(60); n > 0; --n) {
      text += random.Chance(0.1) ? '.' : static_cast<char>(random.Below(256));
    }
    EXPECT_FALSE(Accepts(text, "s", At(10)));
    EXPECT_FALSE(Accepts(Encode(kHs512) + "." + Encode(text) + "." + text, "s", At(10)));
  }
}

TEST(Token, TheClustersOwnIsGoodForFiveMinutes) {
  const std::string header = InternalAuthorization("s", At(1000));
  ASSERT_EQ(header.substr(0, 7), "Bearer ");
  const auto token = UnverifiedToken::Parse(header.substr(7));
  ASSERT_TRUE(token.has_value());
  EXPECT_EQ(token->username(), "");
  EXPECT_TRUE(token->Verify("s", At(1300)).has_value());
  EXPECT_FALSE(token->Verify("s", At(1301)).has_value());
}

}  // namespace
}  // namespace almanac::credentials
