// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/go/go_time.h"

#include <limits>

#include <gtest/gtest.h>

namespace almanac {
namespace {

std::string Again(std::string_view text) {
  const auto time = ParseGoTime(text);
  if (!time) return time.error().message;
  return *time ? FormatGoTime(**time) : kGoZeroTime;
}

TEST(GoTime, HasTheDecimalsItNeeds) {
  EXPECT_EQ(FormatGoTime({0}), "1970-01-01T00:00:00Z");
  EXPECT_EQ(FormatGoTime({1'767'323'045'000'000'000}), "2026-01-02T03:04:05Z");
  EXPECT_EQ(FormatGoTime({1'767'323'045'120'000'000}), "2026-01-02T03:04:05.12Z");
  EXPECT_EQ(FormatGoTime({1'767'323'045'000'000'001}), "2026-01-02T03:04:05.000000001Z");
}

TEST(GoTime, AtTheEndsOfItsRange) {
  EXPECT_EQ(FormatGoTime({std::numeric_limits<std::int64_t>::min()}),
            "1677-09-21T00:12:43.145224192Z");
  EXPECT_EQ(FormatGoTime({std::numeric_limits<std::int64_t>::max()}),
            "2262-04-11T23:47:16.854775807Z");
  EXPECT_EQ(FormatGoTime({-1}), "1969-12-31T23:59:59.999999999Z");
}

TEST(GoTime, GoesBeyondItsRangeByADuration) {
  constexpr std::int64_t kMax = std::numeric_limits<std::int64_t>::max();
  constexpr std::int64_t kMin = std::numeric_limits<std::int64_t>::min();
  EXPECT_EQ(FormatGoTimeAfter({1'700'006'400'000'000'000}, 8'640'000'000'000'000'000),
            "2297-08-30T00:00:00Z");
  EXPECT_EQ(FormatGoTimeAfter({kMax}, kMax), "2554-07-21T23:34:33.709551614Z");
  EXPECT_EQ(FormatGoTimeAfter({kMin}, kMax), "1969-12-31T23:59:59.999999999Z");
  EXPECT_EQ(FormatGoTimeAfter({500'000'000}, -600'000'000), "1969-12-31T23:59:59.9Z");
}

TEST(GoTime, ReadsWhatItWrites) {
  for (const char* text : {"2024-02-29T23:59:59Z", "1970-01-01T00:00:00.000000001Z",
                           "1969-12-31T23:59:59.999Z", "0001-01-01T00:00:00Z"}) {
    EXPECT_EQ(Again(text), text);
  }
  EXPECT_EQ(ParseGoTime("1970-01-01T00:00:01.5Z")->value().unix_nanos, 1'500'000'000);
}

TEST(GoTime, OffsetsBecomeUtc) {
  EXPECT_EQ(Again("2024-01-01T00:30:00+01:00"), "2023-12-31T23:30:00Z");
  EXPECT_EQ(Again("2023-12-31T23:30:00-00:30"), "2024-01-01T00:00:00Z");
  EXPECT_EQ(Again("2024-01-01T00:00:00.1234567899Z"), "2024-01-01T00:00:00.123456789Z");
}

TEST(GoTime, WhatNanosecondsCannotHoldIsClamped) {
  EXPECT_EQ(ParseGoTime("9999-12-31T23:59:59Z")->value().unix_nanos,
            std::numeric_limits<std::int64_t>::max());
  EXPECT_EQ(ParseGoTime("0001-01-01T00:00:01Z")->value().unix_nanos,
            std::numeric_limits<std::int64_t>::min());
}

TEST(GoTime, RefusesEverythingElse) {
  for (const char* text :
       {"", "yesterday", "2024-01-01", "2024-02-30T00:00:00Z", "2024-01-01T24:00:00Z",
        "2024-01-01T00:00:00", "2024-01-01T00:00:00.Z", "2024-01-01T00:00:00Zx",
        "2024-1-01T00:00:00Z", "2024-01-01 00:00:00Z", "+024-01-01T00:00:00Z"}) {
    EXPECT_FALSE(ParseGoTime(text)) << text;
  }
}

}  // namespace
}  // namespace almanac
