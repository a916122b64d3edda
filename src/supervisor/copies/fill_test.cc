// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A fill between two nodes in memory.
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "testing/kits/file_copies_test_kit.h"
#include "wire/deliveries.h"

namespace almanac::supervisor::copies {
namespace {

constexpr const char* kFilledKey = "m#!~#v";

ModelValues Union(ModelValues newer, ModelValues older) {
  newer.merge(older);
  return newer;
}

class FillTest : public FileCopiesTest {
 protected:
  MergeReport FillBetween(std::int64_t since, std::int64_t until) {
    return Merge({.fill = FillRange{since, until}});
  }
};

TEST_F(FillTest, AddsOnlyWhatTheDestinationLacksInTheRange) {
  for (const Tuning& tuning : {Tuning{}, TinyLimits()}) {
    Restart(tuning);
    s_.copy.reset();
    d_.copy.reset();
    const ModelValues source = Union(Integers(kFilledKey, 0, 300), Integers("n#!~#v", 0, 300));
    const ModelValues own =
        Union(Integers(kFilledKey, 150, 10, 7), Integers("other#!~#v", 100, 50));
    Fill(s_, source);
    Fill(d_, own);
    const MergeReport report = FillBetween(101, 198);
    EXPECT_EQ(report.outcome, Outcome::kDone) << report.reason;
    EXPECT_EQ(report.written, 186U);
    EXPECT_EQ(d_.copy->Values(),
              Union(own, Union(Integers(kFilledKey, 101, 98), Integers("n#!~#v", 101, 98))));
    EXPECT_EQ(s_.copy->Values(), source);
    EXPECT_EQ(FillBetween(101, 198).written, 0U);
  }
}

TEST_F(FillTest, CreatesACopyOnlyForValues) {
  Fill(s_, Integers(kFilledKey, 0, 10));
  EXPECT_EQ(FillBetween(50, 60).outcome, Outcome::kDone);
  EXPECT_EQ(d_.copy, nullptr);
  EXPECT_EQ(FillBetween(5, 60).written, 5U);
  EXPECT_EQ(d_.copy->Values(), Integers(kFilledKey, 5, 5));
}

TEST_F(FillTest, CorrectsItsOwnValuesThatAClientOverwritesMeanwhile) {
  Fill(s_, Integers(kFilledKey, 0, 20));
  Fill(d_, Integers(kFilledKey, 0, 5));
  std::uint64_t version = 1;
  // The client's write reaches both nodes just before the fill's, and the source compacts.
  d_.on_write = [&] {
    if (++version > 3) return;
    for (MemoryNode* node : {&s_, &d_})
      node->copy->Write(Integers(kFilledKey, 8, 4, version * 100));
    s_.copy->Compact();
  };
  EXPECT_EQ(FillBetween(0, 100).written, 15U + 4U + 4U);
  EXPECT_EQ(d_.copy->Values(), s_.copy->Values());
}

TEST_F(FillTest, ContinuesAfterAPartialWriteAndACompaction) {
  Restart(TinyLimits());
  for (std::int64_t first = 0; first < 900; first += 300)
    Fill(s_, Integers(kFilledKey, first, 300));
  Fill(d_, Integers(kFilledKey, 0, 1));
  int writes = 0;
  d_.on_write = [&] {
    d_.write_error = ++writes == 1 ? "partial write: max-values-per-tag limit exceeded" : "";
    if (writes == 3) s_.copy->Compact();
  };
  const MergeReport report = FillBetween(0, 1000);
  EXPECT_EQ(report.outcome, Outcome::kDone) << report.reason;
  EXPECT_GT(d_.copy->Values().size(), 850U);
  EXPECT_EQ(d_.reopenings, 0);
}

TEST_F(FillTest, WritesNothingUnlessItIsAllowedTo) {
  Fill(s_, Integers(kFilledKey, 0, 20));
  Fill(d_, Integers(kFilledKey, 0, 5));
  FillRange range{0, 100};
  range.announce = [](std::int64_t first, std::int64_t last) {
    return std::to_string(first) + " " + std::to_string(last);
  };
  EXPECT_EQ(Merge({.fill = range}).reason, "5 19");
  progress_.why_not_write = [] { return "a DELETE"; };
  EXPECT_EQ(FillBetween(0, 100).outcome, Outcome::kRetry);
  EXPECT_EQ(d_.copy->Values(), Integers(kFilledKey, 0, 5));
}

TEST_F(FillTest, ReachesBackFromTheNewestValueThatIsNotInTheFuture) {
  Fill(s_, Union(Integers(kFilledKey, 0, 20), Integers(kFilledKey, 900, 5)));
  EXPECT_EQ(Merge({.fill = FillRange{500, 600, 12}}).written, 8U);
  EXPECT_EQ(d_.copy->Values(), Integers(kFilledKey, 12, 8));
}

TEST_F(FillTest, ReplacesNoValueInTheOlderFilesThatItReachesBackTo) {
  constexpr std::int64_t kHour = 3'600'000'000'000;
  s_.copy = std::make_unique<MemoryCopy>(MemoryCopy{.now_ns = kHour});
  d_.copy = std::make_unique<MemoryCopy>(MemoryCopy{.now_ns = 100});
  const ModelValues own = Integers(kFilledKey, 0, 10, 7);
  Fill(s_, Integers(kFilledKey, 0, 20));
  Fill(d_, own).now_ns = kHour;
  EXPECT_EQ(Merge({.fill = FillRange{kHour, kHour + 1, 0}}).written, 10U);
  EXPECT_EQ(d_.copy->Values(), Union(own, Integers(kFilledKey, 10, 10)));
}

TEST_F(FillTest, ReplacesNoValueThatWasWrittenLongBeforeItsTime) {
  constexpr std::int64_t kHour = 3'600'000'000'000;
  s_.copy = std::make_unique<MemoryCopy>(MemoryCopy{.now_ns = 0});
  d_.copy = std::make_unique<MemoryCopy>(MemoryCopy{.now_ns = -kHour});
  const ModelValues own = Integers(kFilledKey, 0, 10, 7);
  Fill(s_, Integers(kFilledKey, 0, 20));
  Fill(d_, own).now_ns = 0;
  EXPECT_EQ(FillBetween(0, 100).written, 10U);
  EXPECT_EQ(d_.copy->Values(), Union(own, Integers(kFilledKey, 10, 10)));
}

TEST_F(FillTest, ReplacesOnlyTheValuesThatItIsToldTo) {
  Fill(s_, Integers(kFilledKey, 0, 20));
  Fill(d_, Union(Integers(kFilledKey, 2, 3, 70), Integers(kFilledKey, 0, 10)));
  int offers = 0;
  FillRange range{0, 100};
  range.replaces = [&](std::uint64_t point, std::uint64_t /*value*/) {
    ++offers;
    return point != wire::PointId(DigestOf("m"), 2);
  };
  EXPECT_EQ(Merge({.fill = range}).written, 2U);
  EXPECT_EQ(offers, 3);
  EXPECT_EQ(d_.copy->Values(), Union(Integers(kFilledKey, 2, 1, 70), Integers(kFilledKey, 0, 10)));
}

}  // namespace
}  // namespace almanac::supervisor::copies
