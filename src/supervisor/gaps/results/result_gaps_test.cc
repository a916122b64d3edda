// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which results the leader recomputes, and which it leaves out.
#include "supervisor/gaps/results/result_gaps.h"

#include <gtest/gtest.h>

#include <format>
#include <ranges>
#include <string>

#include "supervisor/gaps/results/failed_runs.h"
#include "testing/kits/gap_test_kit.h"

namespace almanac::supervisor::gaps {
namespace {

using Stage = model::ResultGapStage;

/// Times are minutes after 10:00. The queries and the record begin at 0, and it is minute 100.
class ResultGaps : public ::testing::Test, protected GapState {
 protected:
  ResultGaps() : GapState(2) {
    Apply(model::NoteDeletes{.ports = {{NodeId(1), true}, {NodeId(2), true}}});
    now = Minute(100);
  }
  [[nodiscard]] UnixNanos Minute(std::int64_t number) const { return start_ + number * kMinute; }

  void Create(const std::string& name, const std::string& select,
              const std::string& resample = "") {
    Apply(model::CreateContinuousQuery{
        "db", name,
        "CREATE CONTINUOUS QUERY q ON db " + resample + " BEGIN SELECT " + select + " END"});
    Apply(model::NoteGaps{.queries = {{"db", name, 1, start_}}});
  }
  void CreateSums() { Create("sums", "sum(v) INTO db.rp.sums FROM db.rp.m GROUP BY time(10m)"); }

  [[nodiscard]] std::string Show(const std::vector<model::ResultGap>& gaps) const {
    std::set<std::string> lines;
    for (const model::ResultGap& gap : gaps) {
      lines.insert(std::format("{} {}-{}{}{}; ", gap.query, (gap.from - start_) / kMinute,
                               (gap.until - start_) / kMinute,
                               gap.stage == Stage::kLeftOut ? " left out" : "",
                               gap.needs_force ? " unless forced" : ""));
    }
    return lines | std::views::join | std::ranges::to<std::string>();
  }
  std::string Review() {
    const QueryCatalog queries(*cluster);
    Apply(ReviewResults({*cluster, queries, now}));
    EXPECT_TRUE(ReviewResults({*cluster, queries, now}).empty());
    return Show(record().results);
  }
  std::string Open(Stage stage, std::int64_t from, std::int64_t until) {
    Apply(model::NoteGaps{.results = {{0, "db", "", Minute(from), Minute(until), stage, now}}});
    return Review();
  }
  /// Runs every gap that is due, one window at a time, and returns the windows.
  std::string Run() {
    std::string windows;
    for (const QueryCatalog queries(*cluster);; Review()) {
      const ResultFacts facts{*cluster, queries, now};
      const auto due = std::ranges::find_if(record().results, [&](const auto& it) {
        return IsRunnable(it) && !FindFollowers(facts).contains(it.id);
      });
      if (due == record().results.end()) return windows;
      const RerunQuery& query = *queries.Find(due->database, due->query);
      const auto [window, next] = query.schedule.StepFrom(RestOf(*due).from);
      windows += Show({{0, "", due->query, window.from, std::min(window.until, due->until)}});
      Apply(AfterWindows(facts, query, *due, next));
    }
  }
  std::vector<model::ResultGap> Order(std::optional<Range> range, bool is_forced = false) {
    const QueryCatalog queries(*cluster);
    return PlanRecompute({*cluster, queries, now}, {.range = range, .is_forced = is_forced})
        .value();
  }

  const UnixNanos start_ = now;
};

TEST_F(ResultGaps, AreWholeIntervalsThatTheHolderWillNotCompute) {
  CreateSums();
  EXPECT_EQ(Open(Stage::kRuns, 12, 18), "");
  EXPECT_EQ(Open(Stage::kRuns, 12, 38), "sums 10-30; ");
  EXPECT_EQ(Run(), "sums 10-20; sums 20-30; ");
  now = Minute(105);
  EXPECT_EQ(Open(Stage::kPoints, 95, 104), "sums 90-100; ");
}

TEST_F(ResultGaps, RepeatTheResampledWindowsOnlyInsideTheGap) {
  Create("q", "sum(v) INTO db.rp.t FROM db.rp.m GROUP BY time(10m) fill(0)", "RESAMPLE FOR 30m");
  EXPECT_EQ(Open(Stage::kRuns, 55, 75), "q 30-50; ");
  EXPECT_EQ(Run(), "q 30-50; q 40-50; ");
}

TEST_F(ResultGaps, BeginInsideTheWindowOfARareRun) {
  Create("q", "sum(v) INTO db.rp.t FROM db.rp.m GROUP BY time(10m)", "RESAMPLE EVERY 30m");
  EXPECT_EQ(Open(Stage::kPoints, 12, 48), "q 10-50; ");
  EXPECT_EQ(Run(), "q 10-30; q 30-50; ");
}

TEST_F(ResultGaps, OfQueriesThatWriteTheSameFieldAreLeftOut) {
  for (const auto& [name, fields] : {std::pair("a", "sum(v)"),
                                     {"b", "max(v) AS sum"},
                                     {"c", "mean(*)"},
                                     {"d", "mean(v)"},
                                     {"e", "min(v) AS low, min(w)"},
                                     {"f", "last(*)"},
                                     {"g", "last(v), last(w)"}}) {
    Create(name, std::string(fields) + " INTO db.rp.t FROM db.rp.m GROUP BY time(10m)");
  }
  EXPECT_EQ(Open(Stage::kRuns, 12, 22),
            "a 10-20 left out; b 10-20 left out; c 10-20; d 10-20; e 10-20; f 10-20 left out; "
            "g 10-20 left out; ");
}

TEST_F(ResultGaps, OfAFailingQueryAreNoGapsOfTheOthers) {
  CreateSums();
  Create("bad", "v INTO db.rp.bad FROM db.rp.m GROUP BY time(10m)");
  const QueryCatalog queries(*cluster);
  const RerunQuery& bad = *queries.Find("db", "bad");
  FailedRuns failed;
  const auto fail = [&](std::int64_t minute, std::uint64_t count) {
    now = Minute(minute + 2);
    return failed.GapsFor({*cluster, queries, now}, {Minute(minute), now}, count)
        .transform([&](const auto& gaps) { return Show(gaps); })
        .value_or("search");
  };
  const auto fail_again = [&](std::int64_t minute, std::uint64_t count) {
    EXPECT_EQ(fail(minute, count), "search");
    failed.EndSearch();
    return fail(minute, count);
  };
  EXPECT_FALSE(failed.IsSuspect(bad));
  EXPECT_EQ(fail_again(9, 1), " 9-11; ") << "the search has found nothing";
  EXPECT_EQ(fail(19, 1), "search");
  EXPECT_TRUE(failed.IsSuspect(bad));
  failed.Note(bad, FailedRuns::Finding::kFails, now);
  EXPECT_EQ(fail_again(19, 1), "bad 10-20; ");
  EXPECT_EQ(fail(29, 1), "bad 20-30; ");
  EXPECT_EQ(fail_again(39, 2), " 39-41; ") << "it has run only once";
  EXPECT_EQ(fail_again(43, 1), " 43-45; ") << "it was not due";
  failed.Note(bad, FailedRuns::Finding::kUnparsed, now);
  EXPECT_EQ(fail(49, 120), "bad 40-50; ");
  failed.Note(bad, FailedRuns::Finding::kFails, now);
  failed.Note(bad, FailedRuns::Finding::kSound, Minute(61));
  EXPECT_EQ(fail(59, 1), "bad 50-60; ") << "that run preceded its repair";
  EXPECT_EQ(fail_again(69, 1), " 69-71; ") << "it has been mended";
}

TEST_F(ResultGaps, IncludeTheResultsThatReadBackAndThoseOfReaders) {
  Create("a-hourly", "max(d) INTO db.rp.peaks FROM db.rp.rates GROUP BY time(30m)");
  Create("rates", "derivative(sum(v)) AS d INTO db.rp.rates FROM db.rp.m GROUP BY time(10m)");
  EXPECT_EQ(Open(Stage::kPoints, 22, 24), "a-hourly 0-30; rates 20-40; ");
  EXPECT_EQ(Run(), "rates 20-30; rates 30-40; a-hourly 0-30; a-hourly 30-60; ");
}

TEST_F(ResultGaps, LeaveOutWhatPrecedesADeleteEvenInTheMiddleOfTheirRun) {
  CreateSums();
  EXPECT_EQ(Open(Stage::kRuns, 12, 58), "sums 10-50; ");
  Apply(model::NoteGaps{.deletions = {{"other", now}, {"db", Minute(25)}}});
  EXPECT_EQ(Review(), "sums 10-30 left out unless forced; sums 30-50; ");
  EXPECT_EQ(Run(), "sums 30-40; sums 40-50; ");
  EXPECT_EQ(Show(Order(std::nullopt)), "sums 10-30 left out unless forced; ");
  Apply(model::NoteGaps{.results = Order(Range{Minute(21), Minute(22)}, /*is_forced=*/true)});
  EXPECT_EQ(Run(), "sums 20-30; ");
  EXPECT_EQ(Review(), "sums 10-20 left out unless forced; ");
  EXPECT_TRUE(NeedsOperator(record().results.front(), now));
}

TEST_F(ResultGaps, AreBarredOnlyByADeleteOfTheirMeasurementsAndTimes) {
  CreateSums();
  const auto remove = [this](const std::string& measurement, std::int64_t from,
                             std::int64_t until) {
    Apply(
        model::BeginDelete{{index.value(), "db", {measurement}, Minute(from), Minute(until) - 1}});
    Apply(model::NoteDeletes{.deletes = {{record().deletes.back().id}}});
  };
  remove("other", 0, 100);
  remove("m", 70, 80);
  EXPECT_EQ(Open(Stage::kRuns, 12, 58), "sums 10-50; ");
  remove("sums", 20, 30);
  remove("m", 45, 46);
  EXPECT_EQ(Review(),
            "sums 10-20; sums 20-30 left out unless forced; sums 30-40; sums 40-50 left out unless "
            "forced; ");
}

TEST_F(ResultGaps, OutlastTheJoiningOfANode) {
  CreateSums();
  EXPECT_EQ(Open(Stage::kRuns, 12, 58), "sums 10-50; ");
  Apply(model::CreateDataNode{"d3:8086", "d3:8088"});
  Apply(model::NoteDeletes{.ports = {{NodeId(3), true}}});
  EXPECT_EQ(Review(), "sums 10-50; ");
}

TEST_F(ResultGaps, AreForcedOnlyPastTheDeletesBeforeTheOrder) {
  CreateSums();
  Apply(model::NoteGaps{.deletions = {{"db", Minute(90)}}});
  Apply(model::NoteGaps{.results = Order(Range{Minute(10), Minute(30)}, /*is_forced=*/true)});
  EXPECT_EQ(Review(), "sums 10-30; ");
  EXPECT_EQ(Show(Order(std::nullopt)), "sums 10-30; ");
  now += kMinute;
  Apply(model::NoteGaps{.deletions = {{"db", now}}});
  EXPECT_EQ(Review(), "sums 10-30 left out unless forced; ");
}

TEST_F(ResultGaps, AForcedOrderHoldsTheDeletesOfItsMeasurementsAndLeavesNoSecondGap) {
  CreateSums();
  const model::RecordedDelete statement{1, "db", {"m"}, Minute(0), Minute(100)};
  const auto remove = [&] {
    Apply(model::BeginDelete{{index.value(), "db", {"m"}, statement.first, statement.last}});
    Apply(model::NoteDeletes{.deletes = {{record().deletes.back().id}}});
  };
  remove();
  EXPECT_EQ(Open(Stage::kRuns, 12, 58), "sums 10-50 left out unless forced; ");
  for (int attempt = 0; attempt < 3; ++attempt) {
    EXPECT_FALSE(HoldsDelete(*cluster, statement, now));
    Apply(model::NoteGaps{.results = Order(std::nullopt, /*is_forced=*/true)});
    now += kSecond;
    remove();  // It had been admitted before the order.
    EXPECT_TRUE(HoldsDelete(*cluster, statement, now));
    EXPECT_FALSE(HoldsDelete(*cluster, {2, "db", {"other"}}, now));
    EXPECT_EQ(Review(), "sums 10-50 left out unless forced; sums 10-50; ");
    now += 10 * kSecond;
    EXPECT_FALSE(HoldsDelete(*cluster, statement, now));
    remove();
    EXPECT_EQ(Review(), "sums 10-50 left out unless forced; ");
  }
}

TEST_F(ResultGaps, StartNoResampledWindowBeforeADelete) {
  Create("q", "sum(v) INTO db.rp.t FROM db.rp.m GROUP BY time(10m)", "RESAMPLE FOR 30m");
  Apply(model::NoteGaps{.deletions = {{"db", Minute(15)}}});
  EXPECT_EQ(Open(Stage::kRuns, 55, 65), "q 30-40; ");
  EXPECT_EQ(Run(), "q 30-40; ");
}

TEST_F(ResultGaps, GoBackADayUnlessAnOperatorAsks) {
  CreateSums();
  now = Minute(24 * 60 + 35);
  EXPECT_EQ(Open(Stage::kRuns, 12, 58), "sums 10-30 left out; sums 30-50; ");
  EXPECT_EQ(Show(Order(Range{Minute(-15), Minute(11)})),
            "sums -20-0 left out unless forced; sums 0-20; ");
  EXPECT_EQ(Show(Order(Range{0, Minute(-595)}, /*is_forced=*/true)), "sums -4920--590; ");
}

TEST_F(ResultGaps, OfQueriesThatReadTheirOwnResultsAreLeftOut) {
  Create("a", "sum(v) INTO db.rp.b FROM db.rp.a GROUP BY time(10m)");
  Create("b", "sum(v) INTO db.rp.a FROM db.rp.b GROUP BY time(10m)");
  Create("c", "sum(v) INTO db.rp.c FROM db.rp.b GROUP BY time(10m)");
  EXPECT_EQ(Open(Stage::kRuns, 12, 22), "a 10-20 left out; b 10-20 left out; c 10-20; ");
  model::NoteGaps accepted;
  const QueryCatalog queries(*cluster);
  EXPECT_EQ(Show(PlanAcceptance({*cluster, queries, now}, {.query = "a"}, &accepted).value()),
            "a 10-20 left out; ");
  Apply(accepted);
  Apply(model::DropContinuousQuery{"db", "c"});
  EXPECT_EQ(Review(), "b 10-20 left out; ");
}

TEST_F(ResultGaps, AreLeftOutBeforeTheirSourceExpiresAndEndAfterwards) {
  CreateSums();
  Apply(model::UpdateRetentionPolicy{"db", "rp", {}, 7 * kDay, {}, {}});
  now = Minute(11 * 24 * 60 - 10 * 60 - 5);
  Apply(model::NoteGaps{
      .results = {{0, "db", "sums", Minute(-20), Minute(0), Stage::kPending, now, 0, 1, true}}});
  const QueryCatalog queries(*cluster);
  EXPECT_TRUE(std::ranges::contains(FindBars(*cluster, queries.all().front(), {}, now),
                                    "its source is about to expire", &Bar::why));
  now += 10 * kMinute;
  EXPECT_EQ(Review(), "");
}

TEST_F(ResultGaps, OfOneQueryStayFew) {
  Create("q", "top(v, 1) INTO db.rp.t FROM db.rp.m GROUP BY time(1m)");
  for (std::int64_t minute = 1; minute < 90; minute += 3) Open(Stage::kPoints, minute, minute + 1);
  EXPECT_EQ(record().results.size(), 8U);
  EXPECT_EQ(std::ranges::min(record().results, {}, &model::ResultGap::from).from, Minute(1));
}

TEST_F(ResultGaps, BeginAtTheLastFinishedRunOfAHolderThatHasDied) {
  CreateSums();
  Apply(model::GrantQueries{{NodeId(), NodeId(1), kMinute}, {{NodeId(1), Minute(68), Minute(72)}}});
  Apply(model::GrantQueries{{NodeId(1), NodeId(2), kMinute, Minute(71)}});
  EXPECT_EQ(Review(), " 68-100; ");
  now += kMinute;
  EXPECT_EQ(Review(), "sums 60-100; ");
}

}  // namespace
}  // namespace almanac::supervisor::gaps
