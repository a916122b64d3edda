// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/spare_dialer.h"

#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <functional>

#include "testing/sim/event_queue.h"
#include "testing/sim/fiber_scheduler.h"

namespace almanac::datanode {
namespace {

/// One node, in virtual time. Its handshakes take two round trips, and a response takes one.
class DistantNode : public ::testing::Test, public Dialer {
 protected:
  class Accepted final : public Connection {
   public:
    Accepted(DistantNode& node, std::stop_token stop) : node_(node), stop_(std::move(stop)) {}
    ~Accepted() override { ++(has_bytes_ ? node_.closed_ : node_.closed_without_byte_); }

    Status Write(std::string_view, Duration) override {
      has_bytes_ = true;
      return {};
    }
    Result<std::size_t> ReadSome(std::span<char>, Duration) override {
      if (stop_.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
      if (restarts_ != node_.restarts_) return std::size_t{0};
      if (!has_bytes_) return Fail(ErrorCode::kTimeout, "timed out");
      SleepFor(node_.clock_, node_.round_trip_);
      return node_.response_bytes_;
    }

   private:
    DistantNode& node_;
    const std::stop_token stop_;
    const int restarts_ = node_.restarts_;
    bool has_bytes_ = false;
  };

  Result<std::unique_ptr<Connection>> Dial(const std::string&, std::stop_token stop) override {
    SleepFor(clock_, 2 * round_trip_);
    if (!is_listening_) return Fail(ErrorCode::kUnavailable, "connection refused");
    ++accepted_;
    return std::make_unique<Accepted>(*this, std::move(stop));
  }

  /// Runs `body` after a few calls, once their spares are ready.
  void RunWarm(const std::function<void()>& body) {
    bool has_ended = false;
    static_cast<void>(scheduler_.Start([&] {
      spares_ = std::make_unique<SpareDialer>(clock_, *this);
      for (int i = 0; i < 10; ++i) EXPECT_TRUE(CallNode());
      SleepFor(clock_, 3 * round_trip_);
      body();
      spares_.reset();
      has_ended = true;
    }));
    while (!has_ended) queue_.RunFor(std::chrono::milliseconds(10));
  }

  Result<std::size_t> Request(Connection& connection) {
    EXPECT_TRUE(connection.Write("request", std::chrono::seconds(1)));
    return connection.ReadSome(buffer_, std::chrono::seconds(1));
  }
  Result<std::size_t> CallNode() { return Request(*spares_->Dial("d", {}).value()); }

  testing::sim::EventQueue queue_;
  testing::sim::FiberScheduler scheduler_{queue_};
  testing::sim::SimClock clock_{queue_};
  std::unique_ptr<SpareDialer> spares_;
  std::array<char, 1> buffer_{};
  Duration round_trip_ = std::chrono::milliseconds(30);
  std::size_t response_bytes_ = 1;
  bool is_listening_ = true;
  int restarts_ = 0;
  int accepted_ = 0;
  int closed_ = 0;
  int closed_without_byte_ = 0;
};

TEST_F(DistantNode, ACallTakesAboutOneRoundTripAndOneConnection) {
  RunWarm([&] {
    for (const int calls : {20, 200}) {
      accepted_ = 0;
      const Instant began = clock_.Now();
      for (int i = 0; i < calls; ++i) EXPECT_EQ(CallNode().value(), 1U);
      EXPECT_LE(clock_.Now() - began, (calls + 4) * round_trip_);
      EXPECT_LE(accepted_, calls + 4);
    }
  });
}

TEST_F(DistantNode, ANearNodeGetsNoSpares) {
  round_trip_ = std::chrono::milliseconds(1);
  RunWarm([&] { EXPECT_EQ(accepted_, 10); });
}

TEST_F(DistantNode, UnusedSparesAreClosedAfterTheirFirstByte) {
  RunWarm([&] {
    EXPECT_LT(closed_, accepted_);
    SleepFor(clock_, std::chrono::seconds(2));
    EXPECT_EQ(closed_, accepted_);
    EXPECT_EQ(closed_without_byte_, 0);
  });
}

TEST_F(DistantNode, ARestartDoesNotLookLikeAMissingCopy) {
  RunWarm([&] {
    ++restarts_;
    for (int i = 0; i < 10; ++i) EXPECT_EQ(CallNode().value(), 1U);
  });
}

TEST_F(DistantNode, ACloseIsAResponseOnlyIfTheNodeStillAcceptsConnections) {
  RunWarm([&] {
    response_bytes_ = 0;
    EXPECT_EQ(CallNode().value(), 0U);
    is_listening_ = false;
    const auto response = CallNode();
    ASSERT_FALSE(response);
    EXPECT_EQ(response.error().code, ErrorCode::kUnavailable);
  });
}

TEST_F(DistantNode, ASpareObeysOnlyItsCallersStop) {
  RunWarm([&] {
    std::stop_source stop;
    const auto connection = spares_->Dial("d", stop.get_token());
    stop.request_stop();
    const auto response = Request(*connection.value());
    ASSERT_FALSE(response);
    EXPECT_EQ(response.error().code, ErrorCode::kClosed);
    for (int i = 0; i < 10; ++i) EXPECT_TRUE(CallNode());
  });
}

}  // namespace
}  // namespace almanac::datanode
