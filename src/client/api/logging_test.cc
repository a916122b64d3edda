// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Who gets the library's log lines.
//
// Layer: client.
#include "almanac/logging.h"

#include <atomic>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/log.h"
#include "testing/kits/client_test_kit.h"

namespace almanac::client {
namespace {

using Lines = std::vector<std::pair<LogLevel, std::string>>;

class Logging : public ::testing::Test {
 protected:
  void TearDown() override { SetLogSink({}); }

  [[nodiscard]] LogSink Keep() {
    return [this](LogLevel level, std::string_view line) {
      const std::lock_guard lock(mutex_);
      lines_.emplace_back(level, line);
    };
  }
  [[nodiscard]] Lines lines() {
    const std::lock_guard lock(mutex_);
    return lines_;
  }

 private:
  std::mutex mutex_;
  Lines lines_;  ///< Guarded by mutex_.
};

std::string StderrOf(const std::function<void()>& act) {
  ::testing::internal::CaptureStderr();
  act();
  return ::testing::internal::GetCapturedStderr();
}

TEST_F(Logging, AClientsWarningsGoToTheSinkInPlaceOfStderr) {
  FakeService service;
  SetLogSink(Keep());
  const std::string on_stderr = StderrOf([&] {
    const auto client = MakeClient(service);
    ASSERT_TRUE(client->Open());
    service.SetAllDown();
    (void)service.Apply(model::CreateDatabase{"db", std::nullopt});  // Ends the poll.
    EXPECT_TRUE(Eventually([&] { return !lines().empty(); }));
  });
  EXPECT_EQ(on_stderr, "");
  const Lines got = lines();
  ASSERT_FALSE(got.empty());
  EXPECT_EQ(got[0].first, LogLevel::kWarn);
  EXPECT_TRUE(got[0].second.starts_with("Failed to poll the metadata server=m")) << got[0].second;
}

TEST_F(Logging, ALineIsOneLineWhateverIsInIt) {
  SetLogSink(Keep());
  log::Info("two\nlines", {{"error", "a \"b\"\nc"}, {"count", 3}});
  EXPECT_EQ(lines(), (Lines{{LogLevel::kInfo, R"(two\nlines error="a \"b\"\nc" count=3)"}}));
}

TEST_F(Logging, TheLevelHoldsForSinkAndStderr) {
  SetLogSink(Keep(), LogLevel::kError);
  log::Warn("unwanted");
  log::Failure("wanted");
  EXPECT_EQ(lines(), (Lines{{LogLevel::kError, "wanted"}}));
  SetLogSink({}, LogLevel::kError);
  const std::string on_stderr = StderrOf([] {
    log::Warn("unwanted");
    log::Failure("back");
  });
  EXPECT_EQ(on_stderr.find("unwanted"), std::string::npos) << on_stderr;
  EXPECT_NE(on_stderr.find("msg=back"), std::string::npos) << on_stderr;
  EXPECT_EQ(lines().size(), 1U);
}

TEST_F(Logging, WhatASinkDoesNotTakeGoesToStderr) {
  SetLogSink([](LogLevel, std::string_view) { throw std::runtime_error("full"); });
  EXPECT_NE(StderrOf([] { log::Warn("thrown"); }).find("msg=thrown"), std::string::npos);
  SetLogSink([](LogLevel, std::string_view) { log::Warn("from within"); });
  EXPECT_NE(StderrOf([] { log::Warn("taken"); }).find("msg=\"from within\""), std::string::npos);
}

TEST_F(Logging, ASinkThatWasReplacedIsNeverCalledAgain) {
  std::atomic<bool> is_over{false};
  std::atomic<int> taken{0};
  std::vector<std::thread> threads;
  for (int i = 0; i < 3; ++i) {
    threads.emplace_back([&] {
      while (!is_over) log::Warn("busy");
    });
  }
  for (int i = 0; i < 200; ++i) {
    // Its end is what a sanitizer, and the flag, would notice.
    const auto is_there = std::make_unique<std::atomic<bool>>(true);
    const int before = taken;
    SetLogSink([&taken, there = is_there.get()](LogLevel, std::string_view) {
      EXPECT_TRUE(there->load());
      ++taken;
    });
    EXPECT_TRUE(Eventually([&] { return taken > before; }));
    SetLogSink([](LogLevel, std::string_view) {});
    is_there->store(false);
  }
  is_over = true;
  for (std::thread& thread : threads) thread.join();
}

}  // namespace
}  // namespace almanac::client
