// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/command_line/times.h"

#include <chrono>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/go/go_time.h"
#include "ctl/commands.h"
#include "testing/kits/run_test_kit.h"

namespace almanac::ctl {
namespace {

std::string UnderstoodTime(std::string_view text) {
  const auto time = ParseFlagTime(text, ParseGoTime("2026-12-30T12:00:00Z")->value_or(WallTime{}));
  return time ? FormatGoTime(*time) : "refused";
}

TEST(CtlTimes, AreReadAsPeopleTypeThem) {
  for (const auto& [text, expected] :
       {std::pair("2026-12-28", "2026-12-28T00:00:00Z"),
        {"2026-12-28 10:00", "2026-12-28T10:00:00Z"},
        {"2026-12-28T10:00", "2026-12-28T10:00:00Z"},
        {"2026-12-28 10:00:07", "2026-12-28T10:00:07Z"},
        {"2026-12-28 10:00 UTC", "2026-12-28T10:00:00Z"},
        {"2026-12-28t10:00:00z", "2026-12-28T10:00:00Z"},
        {"2026-12-28 10:00:00+01:00", "2026-12-28T09:00:00Z"},
        {"2026-12-28 10:00:00.123456789-05:30", "2026-12-28T15:30:00.123456789Z"},
        {"2026-12-28T10:00:00,5+00:00", "2026-12-28T10:00:00.5Z"},
        {"2026-12-28 10:00:00 +0100", "2026-12-28T09:00:00Z"},
        {"2026-12-28 10:00-08", "2026-12-28T18:00:00Z"},
        {"2026-12-28T10:00:00Z", "2026-12-28T10:00:00Z"},
        {"7d", "2026-12-23T12:00:00Z"},
        {"1w1d30m", "2026-12-22T11:30:00Z"},
        {"now", "2026-12-30T12:00:00Z"},
        {"now()", "2026-12-30T12:00:00Z"},
        {"now()-1h", "2026-12-30T11:00:00Z"},
        {"now() - 2d", "2026-12-28T12:00:00Z"},
        {"NOW()", "2026-12-30T12:00:00Z"},
        {"now()-1d-1h", "2026-12-29T11:00:00Z"},
        {"Now() - 1d + 1h30m", "2026-12-29T13:30:00Z"},
        {"1796086800s", "2026-12-01T01:00:00Z"},
        {"1796086800.5s", "2026-12-01T01:00:00.5Z"},
        {"1796086800001ms", "2026-12-01T01:00:00.001Z"},
        {"1796086800000001u", "2026-12-01T01:00:00.000001Z"},
        {"1796086800000001µ", "2026-12-01T01:00:00.000001Z"},
        {"1796086800000001us", "2026-12-01T01:00:00.000001Z"},
        {"1796086800000000001ns", "2026-12-01T01:00:00.000000001Z"},
        {"1000000000s", "2001-09-09T01:46:40Z"},
        {"999999999s", "1995-04-23T10:13:21Z"},
        {"now()-1000000000s", "1995-04-23T10:13:20Z"},
        {"36525d", "1926-12-30T12:00:00Z"},
        {"now+1d", "2026-12-31T12:00:00Z"},
        {"now()+15000w", "2262-04-11T23:47:16.854775807Z"},
        {"0001-01-01", "1677-09-21T00:12:43.145224192Z"}}) {
    EXPECT_EQ(UnderstoodTime(text), expected) << text;
  }
}

TEST(CtlTimes, AreRefusedIfTheirMeaningIsNotCertain) {
  for (const char* text : {"",
                           "0",
                           "1798452000",
                           "1798452000000000000",
                           "20261228",
                           "2026",
                           "2026-12",
                           "2026-02-30",
                           "28.12.2026",
                           "2026-12-28 ",
                           "2026-12-28 10",
                           "2026-12-28 24:00",
                           "2026-12-28 10:00 CET",
                           "2026-12-28 10:00 pm",
                           "2026-12-28Z",
                           "-1h",
                           "+1h",
                           "7 d",
                           "1y",
                           "now()-",
                           "now()-1",
                           "now()1h",
                           "now()--1h",
                           "now2026-12-28",
                           "now()-1d-",
                           "now()-1d 1h",
                           "now()-15000w-15000w",
                           "1796086800000s",
                           "today",
                           "99999999999w"}) {
    EXPECT_EQ(UnderstoodTime(text), "refused") << text;
  }
}

TEST(CtlDurations, HaveDaysAndWeeksBesideTheUnitsOfGo) {
  using std::chrono::hours;
  for (const auto& [text, expected] : {std::pair("0", hours(0)),
                                       {"1h60m", hours(2)},
                                       {"1d", hours(24)},
                                       {"1.5d", hours(36)},
                                       {"+2w", hours(336)},
                                       {"-1d12h", hours(-36)}}) {
    EXPECT_EQ(ParseFlagDuration(text), Duration(expected)) << text;
  }
  for (const char* text : {"", "1", "d", "1dd", "1d1", "1d-1h", "--1d", "15251w", "15250w2d"}) {
    EXPECT_FALSE(ParseFlagDuration(text)) << text;
  }
}

TEST(CtlDurations, OfAPolicyAreInfiniteOrAtLeastAnHour) {
  EXPECT_EQ(ParseFlagRetention("INF"), Duration::zero());
  EXPECT_EQ(ParseFlagRetention("0d"), Duration::zero());
  EXPECT_EQ(ParseFlagRetention("2w"), Duration(std::chrono::days(14)));
  EXPECT_EQ(ParseFlagRetention("24h"), Duration(std::chrono::days(1)));
  for (const char* text : {"", "d", "59m", "-2h", "99999999999w"}) {
    EXPECT_FALSE(ParseFlagRetention(text)) << text;
  }
}

// `usage` with a backup and `config` connect to nothing.
TEST(CtlTimes, ReachTheFlagsOfCommands) {
  const auto usage = [](const std::string& start, const std::string& end) {
    return Call("influxd-ctl", {"usage", "-db=db", "-start", start, "-end", end, "/dev/null/x"});
  };
  EXPECT_EQ(usage("2026-12-28", "2026-12-28 10:00").out,
            "Window: -start 2026-12-28T00:00:00Z -end 2026-12-28T10:00:00Z\n");
  EXPECT_EQ(usage("2026-12-28T00:00:00Z", "2026-12-29T00:00:00+01:00").out, "");
  EXPECT_THAT(usage("1d", "1w").err, ::testing::HasSubstr("-start is after -end"));
  const Ran number = usage("1798452000", "now()");
  EXPECT_EQ(number.status, 2);
  EXPECT_THAT(number.err, ::testing::HasSubstr("invalid -start: 1798452000"));
  EXPECT_THAT(Call("influxd-ctl", {"-timeout", "1d", "config"}).out,
              ::testing::HasSubstr("24h0m0s"));
}

}  // namespace
}  // namespace almanac::ctl
