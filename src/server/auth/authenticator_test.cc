// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/auth/authenticator.h"

#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/check.h"
#include "base/text/base64.h"
#include "credentials/password.h"
#include "credentials/token.h"
#include "testing/manual_clock.h"

namespace almanac::server {
namespace {

constexpr std::int64_t kSecond = 1'000'000'000;

/// A store whose state is what the test says: restored from a snapshot, as a follower's is.
class AuthenticatorTest : public ::testing::Test {
 protected:
  ~AuthenticatorTest() override { pool_.Stop(); }

  /// As a follower gets them: in a snapshot.
  void SetUsers(std::vector<model::User> users) {
    model::PublicState state;
    state.users = model::Users::FromVector(std::move(users));
    const auto cluster = std::make_shared<model::Cluster>(std::move(state), model::PrivateState{});
    std::string bytes;
    CHECK(store_.Capture(cluster)
              ->WriteTo([&](std::string_view chunk) -> Status {
                bytes += chunk;
                return {};
              })
              .has_value());
    bool given = false;
    ++snapshots_;
    CHECK(store_
              .RestoreSnapshot(LogIndex(snapshots_), Term(1),
                               [&]() -> Result<std::string_view> {
                                 return std::exchange(given, true) ? "" : std::string_view(bytes);
                               })
              .has_value());
  }
  [[nodiscard]] model::User MakeUser(const std::string& name, bool admin) {
    model::User user;
    user.name = name;
    user.hash = *credentials::HashPassword(name + "'s", random_, 4);
    user.admin = admin;
    return user;
  }
  [[nodiscard]] WallTime In(std::int64_t seconds) const {
    return {clock_.WallNow().unix_nanos + seconds * kSecond};
  }
  [[nodiscard]] std::string Bearer(const std::string& secret, const std::string& user) const {
    return "Bearer " + credentials::SignToken(secret, user, In(300));
  }
  [[nodiscard]] Result<Principal> Admit(const std::string& header,
                                        Right right = Right::kAuthenticated,
                                        bool is_loopback = true) {
    http::Request request;
    if (!header.empty()) request.headers.Set("Authorization", header);
    request.remote_is_loopback = is_loopback;
    std::promise<Result<Principal>> admitted;
    auth_->Admit(request, right,
                 [&](Result<Principal> principal) { admitted.set_value(std::move(principal)); });
    return admitted.get_future().get();
  }
  [[nodiscard]] Error Refusal(const std::string& header, Right right = Right::kAuthenticated) {
    const auto admitted = Admit(header, right);
    return admitted ? Error{ErrorCode::kInternal, "admitted"} : admitted.error();
  }
  void Use(AuthSettings settings) {
    auth_.emplace(std::move(settings), AuthEnvironment{store_, passwords_, clock_});
  }

  testing::ManualClock clock_;
  SeededRandom random_{1};
  store::Store store_{store::ProposerSettings{}, clock_, random_};
  WorkerPool pool_{"password", 1, 64};
  PasswordChecks passwords_{pool_, random_};
  std::optional<Authenticator> auth_;
  std::uint64_t snapshots_ = 0;
};

std::string Basic(const std::string& user, const std::string& password) {
  return "Basic " + Base64Encode(user + ":" + password, Base64::kStandard);
}

const AuthSettings kOn{true, "shared", "internal"};

TEST_F(AuthenticatorTest, SwitchedOffEverybodyIsAnybody) {
  Use({false, "shared", "internal"});
  EXPECT_EQ(Admit("")->kind, PrincipalKind::kAnybody);
  EXPECT_EQ(Admit("Bearer nonsense")->kind, PrincipalKind::kAnybody);
  EXPECT_TRUE(Admit("", Right::kInternal).has_value());
  EXPECT_TRUE(Admit("", Right::kAddRemoveNodeHere, true).has_value());
  EXPECT_EQ(Admit("", Right::kAddRemoveNodeHere, false).error().code, ErrorCode::kDenied);
}

TEST_F(AuthenticatorTest, PreviousSecretsSignClusterTokensOnly) {
  Use({true, "shared", "internal", {}, {"older", "old"}});
  EXPECT_TRUE(Admit(Bearer("old", ""), Right::kInternal));
  SetUsers({MakeUser("ann", true)});
  for (const std::string secret : {"internal", "older", "old"}) {
    EXPECT_TRUE(Admit(Bearer(secret, ""), Right::kInternal)) << secret;
    EXPECT_EQ(Refusal(Bearer(secret, "ann")).code, ErrorCode::kUnauthenticated) << secret;
    http::Request request;
    request.headers.Set("Authorization", Bearer(secret, ""));
    EXPECT_EQ(auth_->IsSignedWithPreviousSecret(request), secret != "internal");
  }
  EXPECT_EQ(Refusal(Bearer("other", "")).code, ErrorCode::kUnauthenticated);
}

TEST_F(AuthenticatorTest, SwitchedOffWebPagesOfOthersAreRefused) {
  Use({false, "shared", "internal", {"meta1"}});
  const auto is_let_in = [&](const http::Headers& headers, Right right) {
    http::Request request;
    request.headers = headers;
    request.remote_is_loopback = true;
    bool is_admitted = false;
    auth_->Admit(request, right, [&](const Result<Principal>& who) {
      is_admitted = who.has_value();
      EXPECT_TRUE(who || who.error().code == ErrorCode::kDenied);
    });
    return is_admitted;
  };
  http::Headers page;
  page.Set("Host", "rebind.evil.com");
  EXPECT_FALSE(is_let_in(page, Right::kAddRemoveNodeHere));
  page.Set("Host", "127.0.0.1:8084");
  EXPECT_TRUE(is_let_in(page, Right::kAddRemoveNodeHere));
  page.Set("Origin", "http://evil.com");
  EXPECT_FALSE(is_let_in(page, Right::kAddRemoveNodeHere));
  EXPECT_FALSE(is_let_in(page, Right::kAuthenticated));
  EXPECT_TRUE(is_let_in(page, Right::kNone));
}

TEST_F(AuthenticatorTest, ABrowserMayLookByGetButChangeNothing) {
  Use({false, "shared", "internal"});
  const auto is_let_in = [&](const std::string& method, const std::string& path) {
    http::Request request;
    request.method = method;
    request.path = path;
    request.headers.Set("Host", "127.0.0.1:8084");
    request.headers.Set("Accept-Language", "en");
    request.remote_is_loopback = true;
    bool is_admitted = false;
    auth_->Admit(request, Right::kAddRemoveNodeHere,
                 [&](const Result<Principal>& who) { is_admitted = who.has_value(); });
    return is_admitted;
  };
  EXPECT_TRUE(is_let_in("GET", "/show"));
  EXPECT_FALSE(is_let_in("GET", "/remove-meta"));
  EXPECT_TRUE(is_let_in("POST", "/remove-meta"));
}

TEST_F(AuthenticatorTest, WithoutAnAdminUserTheClusterAloneIsLetIn) {
  Use(kOn);
  SetUsers({MakeUser("joe", false)});
  const Error first{ErrorCode::kInvalid, "must create admin user first"};
  for (const std::string& header :
       {std::string(), Basic("joe", "joe's"), Bearer("shared", "joe"), Bearer("internal", "joe"),
        Bearer("guess", ""), Bearer("", ""), std::string("Bearer x"), std::string("Basic x")}) {
    EXPECT_EQ(Refusal(header), first) << header;
  }
  EXPECT_EQ(Admit(Bearer("internal", ""))->kind, PrincipalKind::kInternal);
  SetUsers({MakeUser("ann", true), MakeUser("joe", false)});
  EXPECT_EQ(Admit(Basic("joe", "joe's"))->kind, PrincipalKind::kUser);
}

TEST_F(AuthenticatorTest, TellsUsersApart) {
  Use(kOn);
  SetUsers({MakeUser("ann", true), MakeUser("joe", false)});
  const auto ann = Admit(Basic("ann", "ann's"));
  ASSERT_TRUE(ann.has_value());
  EXPECT_EQ(ann->kind, PrincipalKind::kAdmin);
  EXPECT_EQ(ann->user, "ann");
  EXPECT_FALSE(ann->is_internal());
  EXPECT_EQ(Admit(Basic("joe", "joe's"))->kind, PrincipalKind::kUser);
  EXPECT_EQ(Admit(Bearer("shared", "ann"))->kind, PrincipalKind::kAdmin);
  EXPECT_EQ(Admit(Bearer("shared", "joe"))->kind, PrincipalKind::kUser);
  EXPECT_EQ(Admit(Bearer("internal", ""))->kind, PrincipalKind::kInternal);
}

TEST_F(AuthenticatorTest, RefusesInTheWordsOfTheReference) {
  Use(kOn);
  SetUsers({MakeUser("ann", true)});
  const auto refused = [](const char* text) { return Error{ErrorCode::kUnauthenticated, text}; };
  EXPECT_EQ(Refusal(""), refused("unable to parse authentication credentials"));
  EXPECT_EQ(Refusal("Token ann"), refused("unable to parse authentication credentials"));
  EXPECT_EQ(Refusal(Basic("", "x")), refused("username required"));
  EXPECT_EQ(Refusal(Basic("ann", "")), refused("authorization failed"));
  EXPECT_EQ(Refusal(Basic("nobody", "x")), refused("authorization failed"));
  EXPECT_EQ(Refusal(Bearer("shared", "nobody")), refused("user not found"));
  EXPECT_EQ(Refusal(Bearer("internal", "ann")), refused("signature is invalid"));
  EXPECT_EQ(Refusal(Bearer("shared", "")), refused("signature is invalid"));
  EXPECT_EQ(Refusal("Bearer a.b"),
            refused("token is malformed: token contains an invalid number of segments"));
  Use({true, "", "internal"});
  EXPECT_EQ(Refusal(Bearer("", "ann")), refused("bearer auth disabled"));
}

TEST_F(AuthenticatorTest, ATokenEndsWithItsTime) {
  Use(kOn);
  SetUsers({MakeUser("ann", true)});
  const std::string header = Bearer("internal", "");
  clock_.Advance(std::chrono::seconds(300));
  EXPECT_TRUE(Admit(header).has_value());
  clock_.Advance(std::chrono::seconds(1));
  EXPECT_EQ(Refusal(header).message, "signature is invalid");
}

// The answer is recorded, and the same for a wrong secret.
TEST_F(AuthenticatorTest, TheLogTellsAWrongClockFromAWrongSecret) {
  Use(kOn);
  SetUsers({MakeUser("ann", true)});
  const auto log_of = [&](const std::string& header) {
    clock_.Advance(std::chrono::minutes(6));  // Past the token's time, and that of the last line.
    ::testing::internal::CaptureStderr();
    EXPECT_EQ(Refusal(header).message, "signature is invalid");
    return ::testing::internal::GetCapturedStderr();
  };
  const std::string late = log_of(Bearer("internal", ""));
  EXPECT_NE(late.find("synchronize the clocks"), std::string::npos) << late;
  const std::string wrong = log_of(Bearer("guess", ""));
  EXPECT_NE(wrong.find("signature is invalid"), std::string::npos) << wrong;
}

TEST_F(AuthenticatorTest, ChangesOfUsersTakeEffectAtOnce) {
  Use(kOn);
  model::User ann = MakeUser("ann", true);
  SetUsers({MakeUser("root", true), ann});
  ASSERT_EQ(Admit(Basic("ann", "ann's"))->kind, PrincipalKind::kAdmin);
  ann.admin = false;
  SetUsers({MakeUser("root", true), ann});
  EXPECT_EQ(Admit(Basic("ann", "ann's"))->kind, PrincipalKind::kUser);
  ann.hash = *credentials::HashPassword("another", random_, 4);
  SetUsers({MakeUser("root", true), ann});
  EXPECT_EQ(Refusal(Basic("ann", "ann's")).message, "authorization failed");
  EXPECT_TRUE(Admit(Basic("ann", "another")).has_value());
  SetUsers({MakeUser("root", true)});
  EXPECT_EQ(Refusal(Basic("ann", "another")).message, "authorization failed");
}

TEST_F(AuthenticatorTest, ARouteForAllStillRefusesWrongCredentials) {
  Use(kOn);
  SetUsers({MakeUser("ann", true)});
  EXPECT_EQ(Admit("", Right::kNone)->kind, PrincipalKind::kStranger);
  EXPECT_EQ(Admit(Basic("ann", "ann's"), Right::kNone)->kind, PrincipalKind::kAdmin);
  EXPECT_EQ(Refusal(Basic("ann", "x"), Right::kNone).code, ErrorCode::kUnauthenticated);
  EXPECT_EQ(Refusal("nonsense", Right::kNone).code, ErrorCode::kUnauthenticated);
}

}  // namespace
}  // namespace almanac::server
