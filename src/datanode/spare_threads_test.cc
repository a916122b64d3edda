// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The spare dialer on real threads, for TSan. spare_dialer_test.cc checks its rules on fibers.
#include <array>
#include <atomic>
#include <chrono>
#include <list>
#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "datanode/spare_dialer.h"

namespace almanac::datanode {
namespace {

/// A distant node that closes each connection after the request, without a byte.
class ClosingNode final : public Dialer {
 public:
  explicit ClosingNode(const Clock& clock) : clock_(clock) {}

  Result<std::unique_ptr<Connection>> Dial(const std::string& /*address*/,
                                           std::stop_token stop) override {
    SleepFor(clock_, std::chrono::milliseconds(11));
    return std::make_unique<Accepted>(open_, std::move(stop));
  }
  [[nodiscard]] int open_connections() const { return open_; }

 private:
  class Accepted final : public Connection {
   public:
    Accepted(std::atomic<int>& open, std::stop_token stop) : open_(open), stop_(std::move(stop)) {
      ++open_;
    }
    ~Accepted() override { --open_; }

    Status Write(std::string_view /*bytes*/, Duration /*patience*/) override {
      has_request_ = true;
      return {};
    }
    Result<std::size_t> ReadSome(std::span<char> /*into*/, Duration /*patience*/) override {
      if (stop_.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
      if (!has_request_) return Fail(ErrorCode::kTimeout, "timed out");
      return std::size_t{0};
    }

   private:
    std::atomic<int>& open_;
    const std::stop_token stop_;
    bool has_request_ = false;
  };

  const Clock& clock_;
  std::atomic<int> open_ = 0;
};

TEST(SpareThreads, CallersAndAStopLeaveNoConnectionOpen) {
  constexpr int kCallers = 6;
  constexpr int kCalls = 20;
  const SystemClock clock;
  ClosingNode node(clock);
  SpareDialer dialer(clock, node);
  std::atomic<int> responses = 0;
  const auto call = [&](const std::string& address) {
    const auto connection = dialer.Dial(address, {});
    std::array<char, 1> unused{};
    ASSERT_TRUE(connection && (*connection)->Write("request", std::chrono::minutes(1)));
    if ((*connection)->ReadSome(unused, std::chrono::minutes(1)) == 0U) ++responses;
  };
  {
    std::list<Thread> callers;
    for (int caller = 0; caller < kCallers; ++caller) {
      callers.emplace_back("caller", [&, caller] {
        for (int i = 0; i < kCalls; ++i) call(caller % 2 == 0 ? "a" : "b");
      });
    }
  }
  EXPECT_EQ(responses, kCallers * kCalls);
  dialer.Stop();
  EXPECT_EQ(node.open_connections(), 0);
}

}  // namespace
}  // namespace almanac::datanode
