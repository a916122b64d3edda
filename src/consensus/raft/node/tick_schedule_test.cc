// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/node/tick_schedule.h"

#include <gtest/gtest.h>

#include <chrono>

namespace almanac::consensus::raft {
namespace {

constexpr std::chrono::seconds kElectionTimeout{1};

Instant At(int millis) { return Instant() + std::chrono::milliseconds(millis); }

TEST(TickSchedule, WakesForEachTickThatActs) {
  TickSchedule ticks(kElectionTimeout, At(0));
  EXPECT_EQ(ticks.Defer(0), At(50));
  EXPECT_EQ(ticks.TakeDue(At(49)), 0U);
  EXPECT_EQ(ticks.TakeDeferred(At(51)), 0U);
  EXPECT_EQ(ticks.TakeDue(At(51)), 1U);
  EXPECT_EQ(ticks.Defer(0), At(100)) << "who wakes late does not move the next one";
}

TEST(TickSchedule, ALeaderWakesOnceForEachHeartbeat) {
  TickSchedule ticks(kElectionTimeout, At(0));
  for (int beat = 100; beat <= 1000; beat += 100) {
    ASSERT_EQ(ticks.Defer(kHeartbeatTicks - 1), At(beat));
    ASSERT_EQ(ticks.TakeDue(At(beat + 1)), kHeartbeatTicks);
  }
}

TEST(TickSchedule, AFollowerGetsAllItsTicksWithHeartbeatsAndBeforeThem) {
  for (const int phase : {0, 1, 49, 50, 99}) {
    TickSchedule ticks(kElectionTimeout, At(0));
    std::uint32_t made = 0;
    for (int beat = phase; beat < 2000; beat += 100) {
      ASSERT_GT(ticks.Defer(kElectionTicks - 1), At(beat + 40)) << "even if the heartbeat is late";
      made += ticks.TakeDeferred(At(beat));
      ASSERT_EQ(made, static_cast<std::uint32_t>(beat / 50));
      ASSERT_EQ(ticks.TakeDue(At(beat)), 0U);
    }
  }
}

TEST(TickSchedule, AnElectionBeginsOnTime) {
  TickSchedule ticks(kElectionTimeout, At(0));
  Instant now;
  std::uint32_t left = 23;
  while (left > 0) {
    now = ticks.Defer(left - 1);
    const std::uint32_t made = ticks.TakeDue(now);
    ASSERT_TRUE(made > 0 && made <= left) << made;
    left -= made;
  }
  EXPECT_EQ(now, At(23 * 50));
}

TEST(TickSchedule, AfterAStallPeersAreHeardBeforeATickActs) {
  TickSchedule ticks(kElectionTimeout, At(0));
  EXPECT_EQ(ticks.Defer(1), At(100));
  EXPECT_EQ(ticks.TakeDeferred(At(5000)), 1U);
  EXPECT_EQ(ticks.TakeDeferred(At(5000)), 0U) << "nor before the second message";
  EXPECT_EQ(ticks.TakeDue(At(5000)), TickSchedule::kCatchUpMax);
  EXPECT_EQ(ticks.Defer(0), At(5050));
}

TEST(TickSchedule, AStallOfAnyLengthIsAQuarterOfAnElectionTimeoutAtMost) {
  TickSchedule ticks(kElectionTimeout, At(0));
  (void)ticks.Defer(kElectionTicks - 1);
  EXPECT_LE(ticks.TakeDue(At(3'600'000)), kElectionTicks / 4);
  EXPECT_EQ(ticks.TakeDue(At(3'600'000)), 0U);
}

}  // namespace
}  // namespace almanac::consensus::raft
