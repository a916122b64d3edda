// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/node_observer.h"

#include <gtest/gtest.h>

#include <chrono>
#include <functional>

#include "testing/sim/event_queue.h"
#include "testing/sim/fiber_scheduler.h"

namespace almanac::datanode {
namespace {

/// One node, "d", whose calls each take `took_`.
class ObservedNode : public ::testing::Test, public NodeCalls {
 protected:
  class IdleLink final : public Connection {
   public:
    explicit IdleLink(const int& closings) : closings_(closings) {}
    Status Write(std::string_view, Duration) override { return {}; }
    Result<std::size_t> ReadSome(std::span<char>, Duration) override {
      if (closings_ != opened_after_) return std::size_t{0};
      return Fail(ErrorCode::kTimeout, "timed out");
    }

   private:
    const int& closings_;
    const int opened_after_ = closings_;
  };

  Result<HeldShards> List(const std::string&, Duration, const std::stop_token&) override {
    ++calls_;
    SleepFor(clock_, took_);
    if (is_down_) return Fail(ErrorCode::kUnavailable, "connection refused");
    return HeldShards();
  }
  NodeStatistics Read(const std::string&, Duration, const std::stop_token&) override {
    ++calls_;
    SleepFor(clock_, took_);
    return {.handoff = {HandoffQueues::State::kListed, {}, ""}, .started = started_};
  }
  std::unique_ptr<Connection> Connect(const std::string&) override {
    return std::make_unique<IdleLink>(closings_);
  }

  /// Runs `body` in that many threads, which start a millisecond apart.
  void Run(int threads, const std::function<void()>& body) {
    int running = threads;
    for (int i = 0; i < threads; ++i) {
      static_cast<void>(scheduler_.Start([&] {
        body();
        --running;
      }));
      queue_.RunFor(std::chrono::milliseconds(1));
    }
    while (running > 0) queue_.RunFor(std::chrono::milliseconds(10));
  }

  Instant ReadAt(Instant since) { return observer_.Read("d", since, {}).value().asked_at; }

  testing::sim::EventQueue queue_;
  testing::sim::FiberScheduler scheduler_{queue_};
  testing::sim::SimClock clock_{queue_};
  NodeObserver observer_{clock_, *this, [] { return std::vector<NodeAddresses>{{"d", "d:1"}}; }};
  Duration took_ = std::chrono::seconds(1);
  WallTime started_{1};
  bool is_down_ = false;
  int closings_ = 0;
  int calls_ = 0;
};

TEST_F(ObservedNode, ConcurrentCallersShareACallThatBeganAfterTheirRequests) {
  for (const int callers : {10, 100}) {
    calls_ = 0;
    Run(callers, [&] {
      const Instant asked = clock_.Now();
      EXPECT_GE(ReadAt(kNow), asked);
    });
    EXPECT_EQ(calls_, 2);
  }
}

TEST_F(ObservedNode, CallersShareAFailedListingButLaterOnesAskAgain) {
  is_down_ = true;
  Run(10, [&] { EXPECT_FALSE(observer_.List("d", kNow, {})); });
  EXPECT_EQ(calls_, 2);
  is_down_ = false;
  Run(1, [&] { EXPECT_TRUE(observer_.List("d", kThisIncarnation, {})); });
}

TEST_F(ObservedNode, NoReportOutlivesItsIncarnationHoweverQuickTheRestart) {
  Run(1, [&] {
    const Incarnation first = observer_.Link("d");
    EXPECT_EQ(ReadAt(kThisIncarnation), ReadAt(kThisIncarnation));
    ++closings_;
    EXPECT_EQ(observer_.IncarnationOf("d"), Incarnation());
    EXPECT_NE(observer_.Link("d"), first);
    EXPECT_EQ(ReadAt(kThisIncarnation), ReadAt(kThisIncarnation));
  });
  EXPECT_EQ(calls_, 2);
}

TEST_F(ObservedNode, AnotherStartTimeEndsAnIncarnationWhoseConnectionStayedOpen) {
  Run(1, [&] {
    const Incarnation first = observer_.Link("d");
    ReadAt(kNow);
    started_ = WallTime{2};
    ReadAt(kNow);
    EXPECT_NE(observer_.Link("d"), first);
  });
}

TEST_F(ObservedNode, CallersThatPauseTakeATenthOfTheNodesTime) {
  for (const int milliseconds : {400, 4000}) {
    took_ = std::chrono::milliseconds(milliseconds);
    Run(2, [&] { ReadAt(kNow); });
    calls_ = 0;
    const Instant end = clock_.Now() + 200 * took_;
    Run(5, [&] {
      while (clock_.Now() < end) {
        const Instant since = clock_.Now();
        const Duration pause = observer_.PauseBefore(NodeObserver::Report::kStatistics, "d", since);
        if (pause == Duration::zero()) ReadAt(since);
        SleepFor(clock_, pause);
      }
    });
    EXPECT_LE(calls_, 21);
    EXPECT_GE(calls_, 15);
  }
}

}  // namespace
}  // namespace almanac::datanode
