// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/go/go_duration.h"

#include <limits>

#include <gtest/gtest.h>

namespace almanac {
namespace {

TEST(GoDuration, ParsesWhatGoParses) {
  EXPECT_EQ(ParseGoDuration("1m0s").value(), std::chrono::minutes(1));
  EXPECT_EQ(ParseGoDuration("-5s").value(), std::chrono::seconds(-5));
  EXPECT_EQ(ParseGoDuration("1h30m").value(), std::chrono::minutes(90));
  EXPECT_EQ(ParseGoDuration("1.5s").value(), std::chrono::milliseconds(1500));
  EXPECT_EQ(ParseGoDuration(".5s").value(), std::chrono::milliseconds(500));
  EXPECT_EQ(ParseGoDuration("250ms").value(), std::chrono::milliseconds(250));
  EXPECT_EQ(ParseGoDuration("0").value(), Duration::zero());
  EXPECT_EQ(ParseGoDuration("+1us").value(), std::chrono::microseconds(1));
  EXPECT_EQ(ParseGoDuration("-9223372036854775808ns").value().count(),
            std::numeric_limits<std::int64_t>::min());
}

TEST(GoDuration, RefusesWithGosTexts) {
  EXPECT_EQ(ParseGoDuration("").error().message, "time: invalid duration \"\"");
  EXPECT_EQ(ParseGoDuration("10").error().message, "time: missing unit in duration \"10\"");
  EXPECT_EQ(ParseGoDuration("3x").error().message, "time: unknown unit \"x\" in duration \"3x\"");
  EXPECT_EQ(ParseGoDuration("-").error().message, "time: invalid duration \"-\"");
  EXPECT_EQ(ParseGoDuration("1\u00b5").error().message,
            R"(time: unknown unit "\xc2\xb5" in duration "1\xc2\xb5")");
  EXPECT_FALSE(ParseGoDuration("9223372036854775808ns"));
  EXPECT_FALSE(ParseGoDuration("99999999999999999999h"));
}

TEST(GoDuration, FormatsAsGoDoes) {
  EXPECT_EQ(FormatGoDuration(std::chrono::minutes(1)), "1m0s");
  EXPECT_EQ(FormatGoDuration(std::chrono::milliseconds(1500)), "1.5s");
  EXPECT_EQ(FormatGoDuration(std::chrono::hours(24)), "24h0m0s");
  EXPECT_EQ(FormatGoDuration(std::chrono::milliseconds(250)), "250ms");
  EXPECT_EQ(FormatGoDuration(-std::chrono::seconds(5)), "-5s");
  EXPECT_EQ(FormatGoDuration(Duration::zero()), "0s");
}

}  // namespace
}  // namespace almanac
