// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/relay.h"

#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "http/relay.h"

namespace almanac::server {
namespace {

class RelayTest : public ::testing::Test, public http::Sender {
 protected:
  void Send(http::ClientRequest request, Done done) override {
    sent_ = std::move(request);
    pending_.push_back(std::move(done));
  }
  void Stop() override {}

  void Start(const std::string& method, const std::string& path) {
    request_.method = method;
    request_.path = path;
    relay_.Send(request_, "leader:8091", "g1", {},
                [this](Result<http::Response> result) { result_ = std::move(result); });
  }
  ErrorCode CodeAfter(const std::string& method, const std::string& path,
                      Result<http::ClientResponse> outcome) {
    Start(method, path);
    pending_.back()(std::move(outcome));
    return result_ ? ErrorCode::kInternal : result_.error().code;
  }

  SystemClock clock_;
  Relay relay_{*this, clock_, "https"};
  http::Request request_;
  http::ClientRequest sent_;
  std::vector<Done> pending_;
  Result<http::Response> result_;
};

TEST_F(RelayTest, AddsOnlyTheAddressAndTheGroup) {
  request_.remote_address = "192.0.2.7";
  request_.raw_query = "a=1";
  request_.headers.Set("Host", "follower:8091");
  request_.headers.Set("Transfer-Encoding", "chunked");
  request_.headers.Set(http::kRelayHeader, "1");
  Start("POST", "/user");
  EXPECT_EQ(sent_.url, "https://leader:8091/user?a=1");
  EXPECT_EQ(sent_.headers.size(), 2U);
  EXPECT_EQ(sent_.headers.Get(http::kRelayedForHeader), "192.0.2.7");
  EXPECT_EQ(sent_.headers.Get("Almanac-Group"), "g1");
}

TEST_F(RelayTest, AChangeThatMayHaveBeenSentHasAnUnknownOutcome) {
  for (const auto code : {ErrorCode::kUnknownOutcome, ErrorCode::kClosed, ErrorCode::kExhausted}) {
    EXPECT_EQ(CodeAfter("POST", "/user", Fail(code, "")), ErrorCode::kUnknownOutcome);
    EXPECT_EQ(CodeAfter("GET", "/lease", Fail(code, "")), ErrorCode::kUnknownOutcome);
    EXPECT_EQ(CodeAfter("GET", "/leases", Fail(code, "")), ErrorCode::kUnavailable);
  }
  EXPECT_EQ(CodeAfter("POST", "/user", Fail(ErrorCode::kTimeout, "")), ErrorCode::kUnavailable);
}

TEST_F(RelayTest, HidesARedirectAndTheRefusalOfAnotherCluster) {
  for (const int status : {307, 401}) {
    EXPECT_EQ(CodeAfter("POST", "/user", http::ClientResponse{status, {}, ""}),
              ErrorCode::kUnavailable);
  }
  EXPECT_EQ(pending_.size(), 2U);
}

TEST_F(RelayTest, RefusesAtItsLimitUntilARequestEnds) {
  for (std::size_t i = 0; i <= kRelaysMax; ++i) Start("GET", "/leases");
  ASSERT_FALSE(result_.has_value());
  EXPECT_EQ(result_.error().code, ErrorCode::kExhausted);
  EXPECT_EQ(pending_.size(), kRelaysMax);
  pending_.back()(http::ClientResponse{200, {}, ""});
  Start("GET", "/leases");
  EXPECT_EQ(pending_.size(), kRelaysMax + 1);
}

}  // namespace
}  // namespace almanac::server
