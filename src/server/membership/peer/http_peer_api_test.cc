// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/peer/http_peer_api.h"

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "base/check.h"
#include "credentials/token.h"
#include "http/error_kind.h"
#include "http/server/server.h"

namespace almanac::server {
namespace {

/// A node that answers as it is told, and remembers what it was shown.
class FakeNode {
 public:
  explicit FakeNode(const Clock& clock) : clock_(clock) {
    http::ServerOptions options;
    options.address = "127.0.0.1:0";
    auto listening = http::Server::Listen(
        options, clock,
        [this](const std::shared_ptr<http::Exchange>& exchange) { Answer(*exchange); });
    CHECK(listening.has_value());
    server_ = std::move(*listening);
  }
  ~FakeNode() { server_->Stop(clock_.Now()); }

  [[nodiscard]] std::string address() const {
    return "127.0.0.1:" + std::to_string(server_->local_port());
  }
  void Set(const std::string& path, http::Response response) {
    const std::lock_guard lock(mutex_);
    answers_[path] = std::move(response);
  }
  /// What Authorization said last time; nothing if nobody has asked.
  [[nodiscard]] std::optional<std::string> shown(const std::string& path) {
    const std::lock_guard lock(mutex_);
    const auto found = shown_.find(path);
    return found == shown_.end() ? std::nullopt : std::optional(found->second);
  }

 private:
  void Answer(http::Exchange& exchange) {
    const std::lock_guard lock(mutex_);
    const http::Request& request = exchange.request();
    shown_[request.path] = std::string(request.headers.Get("Authorization").value_or(""));
    const auto found = answers_.find(request.path);
    http::Response missing;
    missing.status = 404;
    exchange.Respond(found == answers_.end() ? std::move(missing) : found->second);
  }

  const Clock& clock_;
  std::mutex mutex_;
  std::map<std::string, http::Response> answers_;
  std::map<std::string, std::string> shown_;
  std::unique_ptr<http::Server> server_;
};

http::Response Json(std::string body) {
  http::Response response;
  response.body = http::Body(std::move(body));
  return response;
}

http::Response RedirectTo(const std::string& location) {
  http::Response response;
  response.status = 307;
  response.headers.Set("Location", location);
  return response;
}

std::string MemberList(const std::string& address) {
  return R"({"index":5,"members":[{"raft_id":2,"http":")" + address +
         R"(","raft":"127.0.0.1:1","voter":true}]})";
}

class HttpPeerApiTest : public ::testing::Test {
 protected:
  HttpPeerApiTest()
      : client_(std::move(*http::Client::Create(clock_))),
        credential_("internal", clock_),
        api_(*client_, "http", credential_) {}
  [[nodiscard]] Deadline Soon() const { return clock_.Now() + std::chrono::seconds(10); }
  [[nodiscard]] Status Readdress() {
    const auto members = api_.Readdress(member_.address(), {}, Soon());
    return members ? Status{} : Status(std::unexpected(members.error()));
  }

  SystemClock clock_;
  std::unique_ptr<http::Client> client_;
  InternalCredential credential_;
  HttpPeerApi api_;
  FakeNode member_{clock_};
  FakeNode other_{clock_};
};

TEST_F(HttpPeerApiTest, ShowsAFreshTokenToWhomItIsToldToAsk) {
  member_.Set("/status", Json(R"({"nodeType":"meta"})"));
  ASSERT_TRUE(api_.GetStatus(member_.address(), Soon()).has_value());
  const std::string header = member_.shown("/status").value_or("");
  ASSERT_TRUE(header.starts_with("Bearer ")) << header;
  const auto token = credentials::UnverifiedToken::Parse(header.substr(7));
  ASSERT_TRUE(token.has_value());
  EXPECT_EQ(token->username(), "");
  EXPECT_TRUE(token->Verify("internal", clock_.WallNow()).has_value());
  EXPECT_FALSE(
      token->Verify("internal", {clock_.WallNow().unix_nanos + 301'000'000'000}).has_value());
}

TEST_F(HttpPeerApiTest, WithoutASecretShowsNothing) {
  const InternalCredential none("", clock_);
  HttpPeerApi api(*client_, "http", none);
  member_.Set("/ping", Json(""));
  ASSERT_TRUE(api.Ping(member_.address(), Soon()).has_value());
  EXPECT_EQ(member_.shown("/ping"), "");
}

TEST_F(HttpPeerApiTest, FollowsARedirectToAnotherMember) {
  member_.Set("/readdress", RedirectTo("http://" + other_.address() + "/readdress"));
  member_.Set("/debug/state", Json(MemberList(other_.address())));
  other_.Set("/readdress", Json(R"({"members":[]})"));
  EXPECT_TRUE(Readdress().has_value());
  EXPECT_TRUE(other_.shown("/readdress").value_or("").starts_with("Bearer "));
}

TEST_F(HttpPeerApiTest, NeverGoesToAStranger) {
  member_.Set("/readdress", RedirectTo("http://" + other_.address() + "/readdress"));
  other_.Set("/readdress", Json(R"({"members":[]})"));
  member_.Set("/debug/state", Json(MemberList("127.0.0.1:1")));
  const Status refused = Readdress();
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().message,
            member_.address() + " redirects to " + other_.address() + ", which is not a member");
  // Nor where the list can't be had.
  member_.Set("/debug/state", Json("garbage"));
  EXPECT_FALSE(Readdress().has_value());
  EXPECT_EQ(other_.shown("/readdress"), std::nullopt);
}

TEST_F(HttpPeerApiTest, NeverFollowsARedirectOutOfTheQuestion) {
  member_.Set("/debug/state", Json(MemberList(other_.address())));
  for (const std::string& location :
       {"https://" + other_.address() + "/readdress", "http://" + other_.address() + "/execute",
        "http://user@" + other_.address() + "/readdress", std::string("/readdress"),
        std::string("ftp://x"), std::string()}) {
    member_.Set("/readdress", RedirectTo(location));
    EXPECT_FALSE(Readdress().has_value()) << location;
  }
  EXPECT_EQ(other_.shown("/readdress"), std::nullopt);
  EXPECT_EQ(other_.shown("/execute"), std::nullopt);
}

/// Whoever is told that it was removed deletes its log.
TEST_F(HttpPeerApiTest, WhoSaysYesToAnythingConfirmsNoRemoval) {
  const ConfirmRemovalRequest request{model::GroupId{1}, RaftId(2)};
  member_.Set("/confirm-removal", Json("<html>Welcome!</html>"));
  EXPECT_FALSE(api_.ConfirmRemoval(member_.address(), request, Soon()));
  http::Response ours;
  ours.status = 204;
  ours.headers.Set("Almanac-Group", model::GroupIdText(request.group));
  member_.Set("/confirm-removal", std::move(ours));
  EXPECT_TRUE(api_.ConfirmRemoval(member_.address(), request, Soon()));
}

TEST_F(HttpPeerApiTest, AnUnknownOutcomeStaysUnknown) {
  http::Response response = Json(R"({"error":"any wording"})");
  response.status = 503;
  member_.Set("/readdress", response);
  EXPECT_EQ(Readdress().error().code, ErrorCode::kUnavailable);
  response.headers.Set(http::kErrorKindHeader, http::HeaderValue(http::ErrorKind::kUnknownOutcome));
  member_.Set("/readdress", response);
  EXPECT_EQ(Readdress().error().code, ErrorCode::kUnknownOutcome);
}

TEST_F(HttpPeerApiTest, RedirectsInACircleEnd) {
  member_.Set("/debug/state", Json(MemberList(member_.address())));
  member_.Set("/readdress", RedirectTo("http://" + member_.address() + "/readdress"));
  EXPECT_FALSE(Readdress().has_value());
}

}  // namespace
}  // namespace almanac::server
