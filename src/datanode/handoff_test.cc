// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Reading handoff queues from /debug/vars, and the rate limit.
#include "datanode/handoff.h"

#include <functional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "datanode/throttle.h"

namespace almanac::datanode {
namespace {

using namespace std::chrono_literals;
using State = HandoffQueues::State;

constexpr std::string_view kDebugVars = R"({
"cmdline": ["influxd"],
"httpd::8086": {"name":"httpd","tags":{"bind":":8086"},"values":{"req":1}},
"database:\x01": {"name":"database","tags":{"database":"hh_processor"},"values":{}},
"hh_processor:/hh/5/9": {"name":"hh_processor","tags":{"node":"5","path":"/hh/5/9","shardID":"9"},"values":{"queueBytes":8,"writeNodeReq":2,"writeNodeReqFail":7}}
}
)";

class StillClock final : public Clock {
 public:
  [[nodiscard]] Instant Now() const override { return now; }
  [[nodiscard]] WallTime WallNow() const override { return {}; }
  Instant now = Instant() + 1h;
};

/// The HTTP port of a data node.
class ListQueuesTest : public ::testing::Test, public http::Sender {
 protected:
  void Send(http::ClientRequest request, Done done) override {
    const bool is_tls = request.url.starts_with("https://");
    const auto credentials = request.headers.Get("Authorization");
    has_seen_password_ |= credentials.has_value();
    if (on_request_) return on_request_();
    if (is_down_ || (is_tls && !(has_tls_ && is_trusted_))) {
      return done(Fail(ErrorCode::kUnavailable, "no connection"));
    }
    const bool is_let_in = !needs_admin_ || credentials == "Basic YWRtaW46cHc=";
    const int status = is_let_in ? 200 : 401;
    done(http::ClientResponse{is_tls == has_tls_ ? status : 400, {}, body_});
  }
  void Stop() override {}

  HandoffQueues List() {
    return HandoffProbe(clock_, *this, options_).ListQueues("d:8086", stop_.get_token());
  }

  SystemClock clock_;
  HandoffAccess options_;
  std::stop_source stop_;
  std::string body_{kDebugVars};
  std::function<void()> on_request_;
  bool is_down_ = false;
  bool has_tls_ = false;
  bool is_trusted_ = true;
  bool needs_admin_ = false;
  bool has_seen_password_ = false;
};

TEST_F(ListQueuesTest, FindsTheQueuesOfEachCopy) {
  const HandoffQueues queues = List();
  EXPECT_EQ(queues.state, State::kListed);
  ASSERT_EQ(queues.queues.size(), 1U);
  const Deliveries& deliveries = queues.queues.at({NodeId(5), ShardId(9)});
  EXPECT_EQ(std::pair(deliveries.succeeded, deliveries.failed), std::pair(2UL, 7UL));
}

TEST_F(ListQueuesTest, NeverTakesAnotherOrAnIncompleteDocumentForNoQueues) {
  for (std::size_t length = 0; length < kDebugVars.size() - 1; ++length) {
    body_ = kDebugVars.substr(0, length);
    ASSERT_NE(List().state, State::kListed) << body_;
  }
  body_ = "{\n}\n";
  EXPECT_EQ(List().state, State::kHidden);
}

TEST_F(ListQueuesTest, FindsTheSchemeAndTellsABadCertificateFromADeadNode) {
  for (const bool use_tls : {false, true}) {
    options_.use_tls = use_tls;
    is_trusted_ = true;
    is_down_ = false;
    for (const bool has_tls : {false, true}) {
      has_tls_ = has_tls;
      EXPECT_EQ(List().state, State::kListed) << use_tls << has_tls;
    }
    is_trusted_ = false;
    EXPECT_EQ(List().state, State::kHidden);
    is_down_ = true;
    EXPECT_EQ(List().state, State::kUnreachable);
  }
}

TEST_F(ListQueuesTest, SendsThePasswordOnlyWhenAskedAndNeverAfterADowngrade) {
  needs_admin_ = true;
  EXPECT_THAT(List().reason, ::testing::HasSubstr("debug-user"));
  options_.user = "admin";
  options_.password = "pw";
  options_.use_tls = true;
  EXPECT_EQ(List().state, State::kHidden);
  options_.use_tls = needs_admin_ = false;
  EXPECT_EQ(List().state, State::kListed);
  EXPECT_FALSE(has_seen_password_);
  needs_admin_ = true;
  EXPECT_EQ(List().state, State::kListed);
}

TEST_F(ListQueuesTest, ReturnsAtAStopWithoutTheResponse) {
  on_request_ = [this] { stop_.request_stop(); };
  EXPECT_THAT(List().reason, ::testing::HasSubstr("stopped"));
}

TEST(Throttle, SpreadsUnitsOverTimeAndDoesNotSaveUpIdleTime) {
  StillClock clock;
  Throttle throttle(clock, 1000);
  EXPECT_EQ(throttle.Book(250), 0ms);
  EXPECT_EQ(throttle.Book(500), 500ms);
  EXPECT_EQ(throttle.Book(500), 1000ms);
  clock.now += 1h;
  EXPECT_EQ(throttle.Book(1250), 1000ms);
  EXPECT_EQ(Throttle(clock, 0).Book(1'000'000'000), 0ms);
}

}  // namespace
}  // namespace almanac::datanode
