// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/idle_poller.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <functional>
#include <string>

#include <sched.h>

#include "base/os/await.h"
#include "testing/manual_clock.h"

namespace almanac {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::ManualClock;

constexpr Duration kSpan = milliseconds(5);

/// The poller's thread as the kernel shows it; 0 if there is none.
pid_t FindThread() {
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string name;
    std::getline(std::ifstream(task.path() / "comm"), name);
    if (name == "idle-poller") return std::stoi(task.path().filename().string());
  }
  return 0;
}

/// 'R' while it polls, 'S' while it sleeps.
char StateOf(pid_t thread) {
  std::string stat;
  std::getline(std::ifstream("/proc/self/task/" + std::to_string(thread) + "/stat"), stat);
  const std::size_t name_end = stat.rfind(") ");
  return name_end == std::string::npos ? '?' : stat[name_end + 2];
}

bool Becomes(const std::function<bool()>& condition) {
  const SystemClock real;
  return PollUntil(real, real.Now() + seconds(30), milliseconds(1), condition);
}

/// Counts how often it is asked.
class CountingClock final : public Clock {
 public:
  [[nodiscard]] Instant Now() const override {
    ++asked_;
    return clock_.Now();
  }
  [[nodiscard]] WallTime WallNow() const override { return clock_.WallNow(); }
  void Advance(Duration by) { clock_.Advance(by); }
  [[nodiscard]] std::uint64_t asked() const { return asked_; }

 private:
  ManualClock clock_;
  mutable std::atomic<std::uint64_t> asked_{0};
};

class IdlePollerTest : public ::testing::Test {
 protected:
  IdlePollerTest() { EXPECT_TRUE(Sleeps()); }
  void WorkAndSeeItPoll() {
    const std::uint64_t before = clock_.asked();
    poller_.OnWork();
    EXPECT_TRUE(Becomes([&] { return clock_.asked() > before + 100; }));
  }
  /// Looks for the thread each time: that of the test before may be there for a moment.
  [[nodiscard]] static bool Sleeps() {
    return Becomes([] { return StateOf(FindThread()) == 'S'; });
  }

  CountingClock clock_;
  IdlePoller poller_{kSpan, clock_};
};

TEST_F(IdlePollerTest, PollsForAMomentAfterWorkAndAgainAfterMore) {
  WorkAndSeeItPoll();
  for (Duration gone = Duration::zero(); gone < kSpan; gone += microseconds(500)) {
    clock_.Advance(microseconds(500));
  }
  EXPECT_TRUE(Sleeps());
  WorkAndSeeItPoll();
}

TEST_F(IdlePollerTest, GivesWayToOtherThreads) {
  EXPECT_EQ(::sched_getscheduler(FindThread()), SCHED_IDLE);
}

TEST_F(IdlePollerTest, LeavesAProcessorAloneThatOthersUse) {
  WorkAndSeeItPoll();
  clock_.Advance(milliseconds(2));  // It was away, and 3 ms are left.
  EXPECT_TRUE(Sleeps());
  WorkAndSeeItPoll();  // Ends while it polls.
}

TEST(IdlePollerOffTest, HasNoThread) {
  const ManualClock clock;
  IdlePoller poller(Duration::zero(), clock);
  poller.OnWork();
  EXPECT_TRUE(Becomes([] { return FindThread() == 0; }));
}

}  // namespace
}  // namespace almanac
