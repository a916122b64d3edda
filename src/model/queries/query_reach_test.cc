// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The reach of continuous queries.
#include "model/queries/query_reach.h"

#include <gtest/gtest.h>

namespace almanac::model {
namespace {

constexpr std::int64_t kReachMinute = 60'000'000'000;

QueryReach ReachOf(const std::string& select, const std::string& resample = "") {
  return influxql::ParseQueryReach(
      "own", "CREATE CONTINUOUS QUERY \"from\" ON own " + resample + " BEGIN " + select + " END");
}

TEST(QueryReach, FindsEverySourceAndNoTarget) {
  const QueryReach reach = ReachOf(
      R"x(SELECT sum(a) / 2, mean(/ FROM x\/"/) INTO own.year.:MEASUREMENT FROM "d\"b"."r.p"./a,b/, )x"
      R"x((SELECT a, b FROM deep.rp.m GROUP BY c, d), other..m, week.m )x"
      R"x(WHERE t = 'FROM no.no.no' AND u =~ /time(9h)'/ GROUP BY host, time(1h30m), rack)x");
  const decltype(reach.sources) sources = {
      {"d\"b", "r.p"}, {"deep", "rp"}, {"other", ""}, {"own", "week"}};
  EXPECT_EQ(reach.sources, sources);
  EXPECT_EQ(reach.interval, 90 * kReachMinute);
  EXPECT_EQ(reach.look_back, 0);
  EXPECT_EQ(ReachOf("SELECT * INTO a FROM m").interval, 0);
}

TEST(QueryReach, KnowsTheFirstResultOfTheNextRun) {
  const auto first = [](const std::string& resample, const std::string& group = "time(10m)") {
    const QueryReach reach = ReachOf("SELECT max(v) INTO a FROM m GROUP BY " + group, resample);
    EXPECT_EQ(reach.computes_at_first_run(), !resample.empty());
    return reach.FirstResultAfter(612 * kReachMinute) / kReachMinute;
  };
  EXPECT_EQ(first(""), 610);
  EXPECT_EQ(first("RESAMPLE FOR 1h"), 560);
  EXPECT_EQ(first("RESAMPLE EVERY 1h"), 600);
  EXPECT_EQ(first("RESAMPLE EVERY 1m FOR 20m"), 600);
  EXPECT_EQ(first("", "time(10m, 3m)"), 602);
  EXPECT_EQ(first("", "time(10m) TZ('Asia/Kathmandu')"), 602);
}

TEST(QueryReach, CountsTheEarlierIntervalsOfATransformation) {
  const std::string rest = " INTO a FROM m GROUP BY time(1m)";
  EXPECT_EQ(ReachOf("SELECT derivative(mean(v), 1s)" + rest).look_back, kReachMinute);
  EXPECT_EQ(ReachOf("SELECT moving_average(mean(v), 7)" + rest).look_back, 7 * kReachMinute);
}

TEST(QueryReach, AcceptsEveryPartOfAnExtremeStatement) {
  const std::string text =
      R"x(EVERY 99999999999w FOR 9223372036854775807ns ))f(g(v), 18446744073709551615) )x"
      R"x(FROM "a\\"./\// GROUP BY time(99999999999w) '\)x";
  for (std::size_t begin = 0; begin < text.size(); ++begin) {
    for (std::size_t size = 0; begin + size <= text.size(); ++size) {
      const QueryReach reach = influxql::ParseQueryReach("", text.substr(begin, size));
      ASSERT_GE(reach.look_back, 0);
      if (reach.interval == 0) continue;
      ASSERT_LE(reach.FirstResultAfter(kMinTime), reach.FirstResultAfter(kMaxTime));
    }
  }
}

}  // namespace
}  // namespace almanac::model
