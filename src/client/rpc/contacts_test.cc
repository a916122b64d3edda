// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How long requests take around silent servers and elections, in simulated time.
//
// Layer: client.
#include <set>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "base/os/scheduler.h"
#include "testing/kits/client_test_kit.h"

namespace almanac::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// For one thread: a wait moves the time to its end.
class SkippedTime final : public Clock, public Scheduler {
 public:
  [[nodiscard]] Instant Now() const override { return now_; }
  [[nodiscard]] WallTime WallNow() const override { return {}; }
  [[nodiscard]] ThreadId Start(std::function<void()>) override { return 0; }
  void Join(ThreadId) override {}
  [[nodiscard]] bool IsCurrent(ThreadId) const override { return false; }
  bool Wait(const void*, Deadline until) override {
    now_ = std::max(now_, until);
    return false;
  }
  void WakeAll(const void*) override {}

 private:
  Instant now_{};
};

/// A router that knows the three members, and the address "forward:1" of a follower.
class Routing : public ::testing::Test, public Transport {
 protected:
  Routing() {
    service_.EnableRelay();
    service_.SetAlias("forward:1", "m2:8091");
    (void)cell_.Install(service_.cluster(), time_.Now(), true);
    servers_.LearnMembers(service_.cluster()->group_id(), FakeService::kMembers);
  }

  void Send(http::ClientRequest request, http::Client::Done done) override {
    const auto is_target = [&](const std::string& s) {
      return request.url.starts_with("http://" + s);
    };
    if (std::ranges::none_of(dropped_, is_target)) {
      if (request.headers.Get("X-Almanac-Relay")) ++relays_;
      return network_.Send(std::move(request), std::move(done));
    }
    if (request.headers.Get("Almanac-Ping")) return;  // No caller waits for its end.
    time_.Wait(nullptr, request.deadline);
    done(Fail(ErrorCode::kTimeout, "timed out"));
  }
  void Stop() override {}

  /// The duration of a successful request to the leader.
  Duration AskLeader(Duration timeout = seconds(10)) {
    const ScopedScheduler in_force(time_);
    const Instant began = time_.Now();
    Ask ask;
    ask.target = "/?index=0&consistent=true";
    ask.prefers_leader = true;
    ask.deadline = began + timeout;
    const auto answer = router_.Send(ask);
    EXPECT_TRUE(answer) << answer.error().message;
    return time_.Now() - began;
  }

  /// No server knows a leader for `span`; then m3 leads.
  void Elect(Duration span) {
    http::ClientResponse none{503, {}, R"({"error":"no leader"})"};
    none.headers.Set("Almanac-Group", model::GroupIdText(service_.cluster()->group_id()));
    service_.SetLeader(3);
    service_.SetOverride(
        [this, none, end = time_.Now() + span](const std::string&, const http::ClientRequest&) {
          return time_.Now() < end ? std::optional(none) : std::nullopt;
        });
  }

  std::set<std::string> dropped_;  ///< Packets to these servers are lost.
  int relays_ = 0;
  SkippedTime time_;
  FakeService service_;
  FakeTransport network_{service_};
  LockedRandom random_{3};
  SnapshotCell cell_;
  ServerList servers_{cell_, {"forward:1"}};
  CloseSignal closing_;
  const AuthOptions anonymous_{};
  const AuthorizationHeader authorization_{time_, anonymous_};
  Router router_{
      Router::Parts{time_, random_, *this, servers_, closing_, authorization_, "http", nullptr}};
};

TEST_F(Routing, ANewLeaderIsFoundWithin50Milliseconds) {
  AskLeader();
  service_.SetDown("m1:8091", true);
  for (milliseconds election(20); election < milliseconds(2500); election += milliseconds(70)) {
    Elect(election);
    EXPECT_LE(AskLeader(), election + milliseconds(50)) << election.count();
  }
}

TEST_F(Routing, ASilentMemberDoesNotDelayThat) {
  dropped_ = {"m1:8091"};
  Elect(milliseconds(100));
  EXPECT_LE(AskLeader(), milliseconds(150));
}

TEST_F(Routing, WithoutAQuorumThePausesGrow) {
  Elect(seconds(3));
  AskLeader();
  const int in_three_seconds = service_.requests("/");
  Elect(seconds(30));
  AskLeader(seconds(60));
  EXPECT_LT(service_.requests("/") - in_three_seconds, 2 * in_three_seconds);
}

TEST_F(Routing, TheOnlyReachableAddressRelaysAlsoAfterAnElection) {
  dropped_ = {"m1:8091", "m2:8091", "m3:8091"};
  EXPECT_LE(AskLeader(), milliseconds(250));
  EXPECT_EQ(AskLeader(), Duration::zero());
  EXPECT_EQ(relays_, 2);
  Elect(milliseconds(100));
  EXPECT_LE(AskLeader(), milliseconds(150));
}

TEST_F(Routing, TheRelayIsUsedOnlyWhileTheLeaderIsCutOff) {
  AskLeader();
  EXPECT_EQ(relays_, 0);
  dropped_ = {"m1:8091", "m2:8091", "m3:8091"};
  EXPECT_LT(AskLeader(), seconds(4)) << "more than one attempt has timed out";
  EXPECT_EQ(relays_, 1);
  dropped_.clear();
  time_.Wait(nullptr, time_.Now() + seconds(1));
  AskLeader();
  EXPECT_EQ(relays_, 1);
  EXPECT_EQ(servers_.leader(), "m1:8091");
}

}  // namespace
}  // namespace almanac::client
