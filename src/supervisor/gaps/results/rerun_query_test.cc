// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The statements and the windows with which the leader repeats a continuous query.
#include "supervisor/gaps/results/rerun_query.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace almanac::supervisor::gaps {
namespace {

using ::testing::HasSubstr;

RerunQuery Parsed(const std::string& select, const std::string& resample = "") {
  return ParseRerunQuery(
      "db", "q", "CREATE CONTINUOUS QUERY q ON db " + resample + " BEGIN " + select + " END");
}
RerunQuery Where(const std::string& condition) {
  return Parsed("SELECT sum(v) INTO db.rp.t FROM db.rp.m WHERE " + condition +
                " GROUP BY time(1m)");
}
Schedule GroupedBy(const std::string& clause, const std::string& resample = "") {
  return Parsed("SELECT sum(v) INTO db.rp.t FROM db.rp.m GROUP BY " + clause, resample).schedule;
}
UnixNanos At(const std::string& text) {
  return ParseGoTime(text + ":00Z").value().value_or(WallTime()).unix_nanos;
}

TEST(RerunStatement, KeepsEverythingButTheTimeCondition) {
  EXPECT_EQ(Parsed("SELECT mean(*) INTO db.long.:MEASUREMENT FROM db.rp./a\\/;/ GROUP BY time(1m), "
                   "* fill(0)")
                .Statement({1, 2}),
            "SELECT mean(*) INTO db.long.:MEASUREMENT FROM db.rp./a\\/;/ WHERE time >= 1 AND time "
            "< 2 GROUP BY time(1m), * fill(0)");
  EXPECT_THAT(Where("a = 'x' OR b =~ /time OR (/").Statement({1, 2}),
              HasSubstr("WHERE (a = 'x' OR b =~ /time OR (/) AND time >= 1 AND time < 2 GROUP"));
  EXPECT_THAT(
      Where("time > now() - 1h AND (a = '; END' OR v / 2 > 1) AND (time < 5 AND c = 'd')")
          .Statement({1, 2}),
      HasSubstr(
          "WHERE (true AND (a = '; END' OR v / 2 > 1) AND (true AND c = 'd')) AND time >= 1"));
  EXPECT_THAT(
      Parsed("SELECT max(s) INTO db.rp.t FROM (SELECT sum(v) AS s FROM db.rp.m WHERE a = 'x' GROUP "
             "BY time(1s)) GROUP BY time(1m)")
          .Statement({1, 2}),
      HasSubstr("WHERE a = 'x' GROUP BY time(1s)) WHERE time >= 1 AND time < 2 GROUP BY time(1m)"));
}

TEST(RerunStatement, IsRefusedIfItCouldDoHarm) {
  EXPECT_THAT(Where("time > 5 OR a = 'x'").select.refusal, HasSubstr("beside an OR"));
  EXPECT_THAT(Where("a = 'x' OR (b = 'y' AND time > 5)").select.refusal, HasSubstr("beside an OR"));
  EXPECT_THAT(Where("5 < time").select.refusal, HasSubstr("does not begin"));
  EXPECT_THAT(Where("abs(v) > 1").select.refusal, HasSubstr("calls a function"));
  for (const char* condition :
       {"a = 1; DROP DATABASE db", "a = 1 -- x", "a = $b", "a = 'x", "a = 1) OR (1", "() AND",
        "time > 5 INTO x", "time > now(1)", "time >", "time > = 5", "time > 5x"}) {
    EXPECT_THAT(Where(condition).select.refusal, HasSubstr("not in a form")) << condition;
  }
  EXPECT_THAT(Where(std::string(500, '(') + "a" + std::string(500, ')')).select.refusal,
              HasSubstr("not in a form"));
  for (const std::string name : {"top", "bottom", "sample"}) {
    EXPECT_THAT(Parsed("SELECT " + name + "(v, 2) INTO t FROM m GROUP BY time(1m)").select.refusal,
                HasSubstr(name));
  }
  EXPECT_THAT(
      Parsed("SELECT sum(v) INTO t FROM (SELECT v FROM m WHERE time > now()) GROUP BY time(1m)")
          .select.refusal,
      HasSubstr("now()"));
  EXPECT_THAT(
      Parsed("SELECT sum(v) INTO t FROM m GROUP BY time(1m) TZ('Mars/Olympus')").select.refusal,
      HasSubstr("zone"));
  EXPECT_THAT(Parsed("SELECT sum(v) INTO t FROM m GROUP BY time(1m, now())").select.refusal,
              HasSubstr("offset"));
  EXPECT_THAT(Parsed("SELECT sum(v) FROM m GROUP BY time(1m)").select.refusal,
              HasSubstr("not in a form"));
}

TEST(RerunStatement, IsRefusedIfItsRowsDependOnTheRangeOfARun) {
  const auto refusal = [](const std::string& fields, const std::string& from,
                          const std::string& end = "", const std::string& resample = "") {
    return Parsed("SELECT " + fields + " INTO t FROM " + from + " GROUP BY time(1m)" + end,
                  resample)
        .select.refusal;
  };
  for (const std::string name : {"integral", "elapsed", "derivative", "unknown"})
    EXPECT_THAT(refusal(name + "(v)", "m"), HasSubstr(name + "(), whose result"));
  EXPECT_THAT(refusal("cumulative_sum(sum(v))", "m"), HasSubstr("cumulative_sum"));
  EXPECT_THAT(refusal("distinct(v)", "m"), HasSubstr("distinct"));
  EXPECT_THAT(refusal("sum(v)", "m", " LIMIT 1"), HasSubstr("limit"));
  EXPECT_THAT(refusal("sum(v)", "m", " fill(previous)", "RESAMPLE FOR 2m"), HasSubstr("fill"));
  EXPECT_THAT(refusal("sum(v)", "(SELECT v FROM m)", "", "RESAMPLE FOR 2m"), HasSubstr("subquery"));
  for (const std::string inner : {"2m", "7s", "10s, 1s"}) {
    EXPECT_THAT(refusal("sum(s)", "(SELECT sum(v) AS s FROM m GROUP BY time(" + inner + "))"),
                HasSubstr("may span"));
  }
  for (const char* resample : {"RESAMPLE", "RESAMPLE FOR 1s", "RESAMPLE FOR 2m EVERY 1m", "x"})
    EXPECT_THAT(refusal("sum(v)", "m", "", resample), HasSubstr("not in a form")) << resample;
  EXPECT_EQ(refusal("count(distinct(v)), (abs(min(v)) + 1) * 2, derivative(max(v), 1s)", "m",
                    " fill(0)", "RESAMPLE EVERY 1m FOR 2m"),
            "");
  EXPECT_EQ(refusal("sum(s)", "(SELECT sum(v) AS s FROM m GROUP BY time(10s))", " fill(linear)"),
            "");
}

TEST(RerunSchedule, HasTheWindowsOfTheNode) {
  const UnixNanos ten = At("2027-01-05T10:00");
  const Schedule plain = GroupedBy("time(10m)");
  EXPECT_EQ(plain.NextRunFrom(ten + 12 * kMinute), ten + 10 * kMinute);
  EXPECT_EQ(plain.WindowFrom(ten), (Range{ten, ten + 10 * kMinute}));
  const Schedule resampled = GroupedBy("time(10m)", "RESAMPLE EVERY 2m FOR 30m");
  EXPECT_EQ(resampled.NextRunFrom(ten + 31 * kMinute), ten + 10 * kMinute);
  EXPECT_EQ(resampled.FirstWindowWith(ten), ten - 20 * kMinute);
  EXPECT_EQ(resampled.WindowFrom(ten), (Range{ten, ten + 30 * kMinute}));
  const Schedule rare = GroupedBy("time(10m)", "RESAMPLE EVERY 30m");
  EXPECT_EQ(rare.FirstWindowWith(ten + 20 * kMinute), ten);
  EXPECT_EQ(rare.WindowFrom(ten + 1), (Range{ten + 30 * kMinute, ten + 60 * kMinute}));
  EXPECT_EQ(GroupedBy("time(1h, -15m)").Floor(ten), ten - 15 * kMinute);
  EXPECT_EQ(GroupedBy("time(1ms)").WindowFrom(ten), (Range{ten, ten + kSecond}));
}

TEST(RerunSchedule, FollowsTheWallClockOfTheZone) {
  const Schedule daily = GroupedBy("time(1d) TZ('Europe/Berlin')");
  EXPECT_EQ(daily.WindowFrom(At("2026-03-28T20:00")),
            (Range{At("2026-03-28T23:00"), At("2026-03-29T22:00")}));
  EXPECT_EQ(daily.WindowFrom(At("2026-10-24T20:00")),
            (Range{At("2026-10-24T22:00"), At("2026-10-25T23:00")}));
  EXPECT_EQ(daily.NextRunFrom(At("2026-10-25T22:30")), At("2026-10-24T22:00"));
  EXPECT_EQ(GroupedBy("time(1h) TZ('Asia/Kolkata')").Floor(At("2026-01-01T10:00")),
            At("2026-01-01T09:30"));
}

TEST(RerunSchedule, CoversEachTimeOnceAcrossAChangeOfTheClock) {
  for (const char* zone :
       {"Europe/Berlin", "America/Sao_Paulo", "Australia/Lord_Howe", "America/Havana"}) {
    for (const char* interval : {"10m", "1h", "90m", "2h", "1d", "1w"}) {
      const Schedule schedule = GroupedBy("time(" + std::string(interval) + ") TZ('" + zone + "')");
      for (UnixNanos at = schedule.Floor(At("2018-01-01T00:00")); at < At("2019-01-01T00:00");) {
        const Range window = schedule.WindowFrom(at);
        ASSERT_EQ(window.from, at) << zone << " " << interval << " " << Describe(window);
        ASSERT_EQ(schedule.WindowFrom(at + 1).from, window.until)
            << zone << " " << interval << " " << Describe(window);
        at = window.until;
      }
    }
  }
}

}  // namespace
}  // namespace almanac::supervisor::gaps
