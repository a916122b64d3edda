// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/log_queue.h"

#include <array>
#include <csignal>
#include <string>

#include <unistd.h>

#include <gtest/gtest.h>

#include "base/check.h"

namespace almanac::log {
namespace {

[[noreturn]] void FloodAndFailACheck() {
  StartQueue();
  for (int i = 0; i < 4000; ++i) WriteToStderr(std::string(1000, 'x') + "\n");
  PANIC("the last words");
}

[[noreturn]] void FailACheckIntoAFullPipe() {
  std::array<int, 2> ends{};
  CHECK(::pipe(ends.data()) == 0 && ::dup2(ends[1], STDERR_FILENO) >= 0);
  ::alarm(30);
  FloodAndFailACheck();
}

[[noreturn]] void WriteBatchesAndFailACheckInOne() {
  StartQueue();
  {
    const LineBatch batch;
    for (const char letter : {'a', 'b', 'c'}) WriteToStderr(std::string(1500, letter) + "\n");
  }
  WriteToStderr("between\n");
  const LineBatch batch;
  WriteToStderr("inside\n");
  PANIC("the last words");
}

TEST(LogQueueDeathTest, BatchesKeepTheOrderAndTheLastWords) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(WriteBatchesAndFailACheckInOne(), ::testing::KilledBySignal(SIGABRT),
              "^a+\nb+\nc+\nbetween\ninside\n.*the last words");
}

TEST(LogQueueDeathTest, AFailedCheckIsWrittenAfterAFlood) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(FloodAndFailACheck(), ::testing::KilledBySignal(SIGABRT), "the last words");
}

TEST(LogQueueDeathTest, AFailedCheckEndsTheProcessAlthoughStderrIsFull) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(FailACheckIntoAFullPipe(), ::testing::KilledBySignal(SIGABRT), "");
}

}  // namespace
}  // namespace almanac::log
