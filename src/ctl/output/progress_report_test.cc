// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/output/progress_report.h"

#include <memory>
#include <sstream>
#include <string>

#include <gtest/gtest.h>

#include "ctl/output/live_line.h"
#include "ctl/output/table.h"
#include "ctl/output/terminal_text.h"
#include "testing/manual_clock.h"

namespace almanac::ctl {
namespace {

class CtlProgress : public ::testing::Test {
 protected:
  /// Reports a new percentage every second, and returns what the screen has received.
  std::string Report(const ProgressStyle& style, std::uint64_t seconds,
                     Output output = Output::kText) {
    screen_.str("");
    Invocation invocation({}, AuthType::kNone, environment_, *client_);
    invocation.Begin(output, "rebalance");
    {
      ProgressReport report(invocation, style);
      for (std::uint64_t second = 0; second < seconds; ++second) {
        report.Show({second * 100 / seconds, "step " + std::to_string(second), "s", activity_});
        clock_.Advance(std::chrono::seconds(1));
      }
    }
    return screen_.str();
  }

  const std::string erase_{LiveLine::kErase};
  testing::ManualClock clock_;
  const std::unique_ptr<http::Client> client_ = http::Client::Create(clock_).value();
  std::istringstream in_;
  std::ostringstream screen_;
  LiveLine line_{screen_, [] { return std::size_t{38}; }};
  Environment environment_{clock_, in_, screen_, screen_, "influxd-ctl", "h", ""};
  std::string activity_;
};

TEST_F(CtlProgress, PrintsALineEveryTenSeconds) {
  EXPECT_EQ(Report({.first_line_after = {}}, 25), "step 0\nstep 10\nstep 20\n");
  EXPECT_EQ(Report({}, 10), "");
  activity_ = "a\x1b\n";
  EXPECT_EQ(Report({}, 11), "step 10; a\\u001b\\u000a\n");
}

TEST_F(CtlProgress, DrawsABarOnlyWhereItsStreamIsATerminal) {
  environment_.live_line = &line_;
  const std::string bars = erase_ + "[.....] step 0" + erase_ + "[##...] step 1" + erase_;
  EXPECT_EQ(Report({.uses_stderr = true}, 2), bars);
  EXPECT_EQ(Report({}, 11), "step 10\n");
  environment_.is_out_terminal = true;
  EXPECT_EQ(Report({}, 2), bars);
  EXPECT_EQ(Report({}, 20, Output::kJson), "");
  activity_ = "\x1b" + std::string(50, 'x');
  EXPECT_EQ(Report({}, 1), erase_ + "[.....] s; \\u001b" + std::string(15, 'x') + "..." + erase_);
}

TEST_F(CtlProgress, OtherOutputErasesTheBarFirst) {
  TerminalText out(screen_, true, &line_);
  line_.Draw("bar");
  out << "warning\n";
  line_.Draw("bar");
  EXPECT_EQ(screen_.str(), erase_ + "bar" + erase_ + "warning\n" + erase_ + "bar");
}

TEST(CutToColumns, LeavesRoomForWideCharacters) {
  EXPECT_EQ(CutToColumns("abcde", 5), "abcde");
  EXPECT_EQ(CutToColumns("abcdef", 5), "ab...");
  EXPECT_EQ(CutToColumns("日本語です", 8), "日本...");
  EXPECT_EQ(CutToColumns("abc", 1), ".");
  EXPECT_EQ(CutToColumns("abc", 0), "");
}

}  // namespace
}  // namespace almanac::ctl
