// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/stop_limit.h"

#include <future>

#include <gtest/gtest.h>

namespace almanac::apps {
namespace {

TEST(StopLimitDeathTest, EndsAProcessThatHangs) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto hang = [] {
    const StopLimit limit(std::chrono::milliseconds(50), [] { std::fputs("cleaned up", stderr); });
    std::promise<void>().get_future().wait_for(std::chrono::seconds(60));
  };
  EXPECT_EXIT(hang(), ::testing::ExitedWithCode(0), "takes too long.*\n*.*cleaned up");
}

TEST(StopLimit, IsNothingToAStopInTime) {
  const StopLimit limit(std::chrono::hours(1), [] { FAIL(); });
}

}  // namespace
}  // namespace almanac::apps
