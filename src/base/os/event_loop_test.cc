// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/event_loop.h"

#include <array>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

namespace almanac {
namespace {

using std::chrono::milliseconds;

class EventLoopTest : public ::testing::Test {
 protected:
  void SetUp() override {
    auto made = EventLoop::Create(clock_);
    ASSERT_TRUE(made.has_value());
    loop_ = *made;
  }
  SystemClock clock_;
  std::shared_ptr<EventLoop> loop_;
};

TEST_F(EventLoopTest, RunsPostedTasksInOrderAndAllBeforeItStops) {
  std::vector<int> order;
  for (int i = 0; i < 100; ++i) loop_->Post([&order, i] { order.push_back(i); });
  loop_->Post([&] { loop_->Post([&order] { order.push_back(100); }); });
  loop_->Stop();
  loop_->Run();
  ASSERT_EQ(order.size(), 101U);
  for (int i = 0; i <= 100; ++i) EXPECT_EQ(order[static_cast<std::size_t>(i)], i);
}

TEST_F(EventLoopTest, DestroysWhatIsPostedTooLate) {
  loop_->Stop();
  loop_->Run();
  const auto token = std::make_shared<int>(1);
  bool has_run = false;
  loop_->Post([token, &has_run] { has_run = true; });
  EXPECT_EQ(token.use_count(), 1);
  EXPECT_FALSE(has_run);
}

TEST_F(EventLoopTest, WakesFromAnotherThreadWithoutLosingABurst) {
  Thread thread("loop", [this] { loop_->Run(); });
  constexpr int kTasks = 20000;
  std::promise<void> all;
  int seen = 0;  // Only touched on the loop.
  for (int i = 0; i < kTasks; ++i) {
    loop_->Post([&] {
      EXPECT_TRUE(loop_->IsCurrent());
      if (++seen == kTasks) all.set_value();
    });
  }
  EXPECT_EQ(all.get_future().wait_for(std::chrono::seconds(30)), std::future_status::ready);
  EXPECT_FALSE(loop_->IsCurrent());
  loop_->Stop();
}

TEST_F(EventLoopTest, TimersRunInOrderNotEarlyAndNotOnceCancelled) {
  std::vector<int> order;
  const Instant start = clock_.Now();
  Instant ran_at;
  loop_->RunAt(start + milliseconds(30), [&] {
    order.push_back(2);
    ran_at = clock_.Now();
    loop_->Stop();
  });
  loop_->RunAt(start + milliseconds(10), [&] { order.push_back(1); });
  const auto cancelled = loop_->RunAt(start + milliseconds(20), [&] { order.push_back(3); });
  loop_->Cancel(cancelled);
  loop_->Run();
  EXPECT_EQ(order, (std::vector{1, 2}));
  EXPECT_GE(ran_at, start + milliseconds(30));
}

TEST_F(EventLoopTest, ACallbackMayCloseItsOwnAndAnotherReadyDescriptor) {
  std::array<int, 2> first{};
  std::array<int, 2> second{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, first.data()), 0);
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, second.data()), 0);
  int calls = 0;
  const auto close_both = [&](Readiness) {
    ++calls;
    for (const int fd : {first[0], second[0]}) {
      loop_->Unwatch(fd);
      ::close(fd);
    }
    loop_->Stop();
  };
  ASSERT_TRUE(loop_->Watch(first[0], Readiness::kReadable, close_both));
  ASSERT_TRUE(loop_->Watch(second[0], Readiness::kReadable, close_both));
  ASSERT_EQ(::write(first[1], "x", 1), 1);
  ASSERT_EQ(::write(second[1], "x", 1), 1);
  loop_->Run();
  EXPECT_EQ(calls, 1);
  ::close(first[1]);
  ::close(second[1]);
}

TEST_F(EventLoopTest, TheTurnEndSeesWhatArrivedTogether) {
  int waiting = 0;
  std::vector<int> batches;
  loop_->SetTurnEnd([&] {
    if (waiting > 0) batches.push_back(std::exchange(waiting, 0));
  });
  for (int i = 0; i < 50; ++i) loop_->Post([&] { ++waiting; });
  loop_->Post([&] { loop_->Stop(); });
  loop_->Run();
  EXPECT_EQ(batches, std::vector{50});
}

TEST(Socket, ParsesHostAndPort) {
  EXPECT_EQ(ParseHostPort("node-1.example:8089").value(), (HostPort{"node-1.example", 8089}));
  EXPECT_EQ(ParseHostPort("[::1]:1").value(), (HostPort{"::1", 1}));
  EXPECT_EQ(ParseHostPort(":8089").value(), (HostPort{"", 8089}));
  for (const char* bad : {"", "host", "host:", "host:65536", "host:-1", "host:1x", "a b:1", "u@h:1",
                          "h:1/path", "::1:80", "[::1]", "[]:1", "h\r\n:1", "[fe80::1%eth0]:1"}) {
    EXPECT_FALSE(ParseHostPort(bad).has_value()) << bad;
  }
}

TEST(Socket, ConnectsAcceptsAndMovesBytes) {
  const auto listener = ListenTcp({"127.0.0.1", 0});
  ASSERT_TRUE(listener.has_value());
  const auto local = LocalAddress(listener->get());
  ASSERT_TRUE(local.has_value());
  EXPECT_EQ(local->ToString(), "127.0.0.1:" + std::to_string(local->port()));
  EXPECT_FALSE(AcceptTcp(listener->get()).value().has_value());

  const auto caller = StartConnectTcp(*local);
  ASSERT_TRUE(caller.has_value());
  SystemClock clock;
  auto loop = EventLoop::Create(clock).value();
  std::string got;
  std::optional<UniqueFd> callee;
  ASSERT_TRUE(loop->Watch(listener->get(), Readiness::kReadable, [&](Readiness) {
    callee = std::move(AcceptTcp(listener->get()).value());
    ASSERT_TRUE(callee.has_value());
    ASSERT_TRUE(ConnectOutcome(caller->get()).has_value());
    const std::array<std::string_view, 2> parts{"hello, ", "peer"};
    EXPECT_EQ(WriteSome(caller->get(), parts).bytes, 11U);
    ASSERT_TRUE(loop->Watch(callee->get(), Readiness::kReadable, [&](Readiness) {
      std::array<char, 64> into{};
      const IoOutcome io = ReadSome(callee->get(), into);
      ASSERT_EQ(io.kind, IoOutcome::Kind::kMoved);
      got.append(into.data(), io.bytes);
      if (got.size() == 11) loop->Stop();
    }));
  }));
  loop->Run();
  EXPECT_EQ(got, "hello, peer");
}

// /etc/hosts of most machines has ::1 for it as well, in the first place.
TEST(Socket, ListensToANameAtItsIpv4Address) {
  const auto listener = ListenTcp({"localhost", 0});
  ASSERT_TRUE(listener.has_value()) << listener.error().message;
  EXPECT_EQ(LocalAddress(listener->get()).value().ToString().substr(0, 10), "127.0.0.1:");
}

TEST(Socket, TellsWhyAConnectionFailed) {
  std::uint16_t port = 0;
  {
    const auto listener = ListenTcp({"127.0.0.1", 0});
    port = LocalAddress(listener.value().get()).value().port();
  }
  const auto address = ParseNumeric({"127.0.0.1", port});
  auto caller = StartConnectTcp(address.value());
  if (!caller) return;  // Refused at once.
  SystemClock clock;
  auto loop = EventLoop::Create(clock).value();
  Status outcome;
  ASSERT_TRUE(loop->Watch(caller->get(), Readiness::kWritable, [&](Readiness) {
    outcome = ConnectOutcome(caller->get());
    loop->Stop();
  }));
  loop->Run();
  EXPECT_FALSE(outcome.has_value());
}

}  // namespace
}  // namespace almanac
