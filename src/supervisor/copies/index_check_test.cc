// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks and repairs of the index of a node in memory.
#include <limits>
#include <string>

#include <gtest/gtest.h>

#include "testing/kits/file_copies_test_kit.h"

namespace almanac::supervisor::copies {
namespace {

class IndexCheckTest : public FileCopiesTest {
 protected:
  static std::string Host(int number) { return "m,host=" + std::to_string(number); }
  /// One more file, with two fields for each of so many series.
  void FillHosts(int count, std::int64_t time = 0) {
    ModelValues values;
    for (int host = 0; host < count; ++host) {
      values.merge(Integers(Host(host) + "#!~#a", time, 2));
      values.merge(Integers(Host(host) + "#!~#b", time, 2));
    }
    Fill(s_, values);
  }
  void DropHost(int number) {
    for (const char* field : {"#!~#a", "#!~#b"}) {
      s_.copy->Delete(Host(number) + field, {kGroupStart, kGroupEnd});
    }
  }
  IndexReport Check(IndexMode mode = IndexMode::kCheck) {
    IndexReport report = copies_->CheckIndex("s", shard_, mode, progress_, {});
    EXPECT_EQ(report.outcome, Outcome::kDone) << report.reason;
    return report;
  }
};

TEST_F(IndexCheckTest, CountsASeriesOnceInAllItsFieldsAndFiles) {
  FillHosts(200);
  FillHosts(150, 10);
  EXPECT_EQ(Check().unindexed, 0U);
  s_.copy->unindexed = {Host(3), Host(199)};
  EXPECT_EQ(Check().unindexed, 2U);
  EXPECT_EQ(s_.index_points, 0U);
}

TEST_F(IndexCheckTest, RepairsWithoutAValue) {
  FillHosts(20);
  FillHosts(20, 10);
  Fill(s_, Integers(R"(m,host=a\ b#!~#a)", 0, 1));
  EXPECT_EQ(Check(IndexMode::kRepair).repaired, 0U);
  EXPECT_EQ(s_.index_points, 0U);
  const ModelValues values = s_.copy->Values();
  s_.copy->unindexed = {Host(3), R"(m,host=a\ b)"};
  const IndexReport report = Check(IndexMode::kRepair);
  EXPECT_EQ(report.repaired, 2U);
  EXPECT_EQ(report.unindexed, 0U);
  EXPECT_EQ(s_.index_points, 21U);
  EXPECT_EQ(s_.copy->Values(), values);
  EXPECT_EQ(progress_.values_written, 0U);
}

TEST_F(IndexCheckTest, ADeletedSeriesIsNeitherAFindingNorRepaired) {
  FillHosts(10);
  DropHost(1);
  s_.copy->Delete(Host(2) + "#!~#a", {0, 1});
  s_.copy->Delete(Host(2) + "#!~#b", {0, 0});
  EXPECT_EQ(Check().unindexed, 0U);
  s_.copy->unindexed = {Host(2)};
  EXPECT_EQ(Check(IndexMode::kRepair).repaired, 1U);
  EXPECT_EQ(s_.index_points, 9U);
}

TEST_F(IndexCheckTest, DeletesAndNewSeriesDuringTheCheckAreNoFinding) {
  FillHosts(10);
  int counts = 0;
  s_.on_count = [&] { DropHost(++counts); };
  s_.on_stream = [&] {
    s_.copy->Write(Integers(Host(100 + counts) + "#!~#a", 0, 1));
    return std::numeric_limits<std::size_t>::max();
  };
  EXPECT_EQ(Check().unindexed, 0U);
  EXPECT_EQ(counts, 9) << "three attempts, each with one count before the flush and two after it";
}

TEST_F(IndexCheckTest, ASeriesThatBeginsAfterTheFlushConcealsNoMissingOne) {
  FillHosts(10);
  s_.copy->unindexed = {Host(4)};
  s_.on_count = [&] {
    if (s_.streamed_bytes > 0) s_.copy->Write(Integers(Host(100) + "#!~#a", 0, 1));
  };
  EXPECT_EQ(Check().unindexed, 1U);
}

TEST_F(IndexCheckTest, ReportsSeriesThatARepairDoesNotBringBack) {
  FillHosts(10);
  s_.on_count = [&] { s_.copy->unindexed = {Host(4)}; };
  const IndexReport report = Check(IndexMode::kRepair);
  EXPECT_EQ(report.unindexed, 1U);
  EXPECT_EQ(report.repaired, 0U);
}

TEST_F(IndexCheckTest, ASharedIndexIsOnlyRepairedAfterADeletion) {
  FillHosts(10);
  s_.index_type = "inmem";
  s_.copy->unindexed = {Host(4)};
  EXPECT_EQ(Check().unindexed, 0U);
  EXPECT_EQ(Check(IndexMode::kRepair).repaired, 0U);
  EXPECT_EQ(s_.streamed_bytes, 0U);
  Check(IndexMode::kRepairAfterDeletion);
  EXPECT_TRUE(s_.copy->unindexed.empty());
}

TEST_F(IndexCheckTest, ALargeCopyThatWasJustComparedIsNotStreamedAgain) {
  Restart(TinyLimits());
  Fill(s_, Integers("m#!~#v", 0, 3000));
  Fill(d_, Integers("m#!~#v", 0, 3000));
  ASSERT_TRUE(Merge({.mode = Mode::kCompare, .counts_surplus = true}).IsSettled());
  const std::uint64_t streamed = s_.streamed_bytes;
  EXPECT_EQ(Check().unindexed, 0U);
  EXPECT_EQ(s_.streamed_bytes, streamed);
}

TEST_F(IndexCheckTest, AMissingCopyIsNoFinding) {
  EXPECT_EQ(copies_->CheckIndex("s", shard_, IndexMode::kRepair, progress_, {}).outcome,
            Outcome::kSourceUnlisted);
}

/// A large copy that has taken a write since its comparison. The parameter is the number of values
/// in its old file.
class BusyIndexCheck : public IndexCheckTest, public ::testing::WithParamInterface<std::int64_t> {
 protected:
  void SetUp() override {
    Tuning tuning;
    tuning.large_bytes = 4 << 10;
    Restart(tuning);
    for (MemoryNode* node : {&s_, &d_}) {
      node->copy = std::make_unique<MemoryCopy>();
      node->copy->block_values = 1000;
      Fill(*node, Integers(Host(1) + "#!~#a", 0, 1));
      Fill(*node, Integers(Host(2) + "#!~#a", 0, GetParam()));
    }
    ASSERT_TRUE(Merge({.mode = Mode::kCompare, .counts_surplus = true}).IsSettled());
    s_.copy->Write(Integers(Host(3) + "#!~#a", 0, 1));
    s_.streamed_bytes = 0;
  }
  /// Removes the small file of Host(1), as a compaction does if all its values are deleted.
  void LoseOldestFile() { s_.copy->files.erase(s_.copy->files.begin()); }
};

TEST_P(BusyIndexCheck, StreamsOnlyTheNewFiles) {
  EXPECT_EQ(Check().unindexed, 0U);
  EXPECT_GT(s_.streamed_bytes, 0U);
  EXPECT_LT(s_.streamed_bytes, 4U << 10) << "of " << s_.copy->FileBytes();
}

TEST_P(BusyIndexCheck, FindsAMissingSeriesOfAnOldFile) {
  s_.copy->unindexed = {Host(2)};
  EXPECT_EQ(Check().unindexed, 1U);
}

TEST_P(BusyIndexCheck, FindsAMissingSeriesOfANewFile) {
  s_.copy->unindexed = {Host(3)};
  EXPECT_EQ(Check().unindexed, 1U);
}

TEST_P(BusyIndexCheck, ASeriesOfAFileThatHasGoneIsNoFinding) {
  LoseOldestFile();
  EXPECT_EQ(Check().unindexed, 0U);
}

TEST_P(BusyIndexCheck, ARepairWritesNoSeriesOfAFileThatHasGone) {
  LoseOldestFile();
  s_.copy->unindexed = {Host(2)};
  EXPECT_EQ(Check(IndexMode::kRepair).repaired, 1U);
  EXPECT_EQ(s_.index_points, 2U);
}

INSTANTIATE_TEST_SUITE_P(TwoSizes, BusyIndexCheck, ::testing::Values(1000, 10'000));

}  // namespace
}  // namespace almanac::supervisor::copies
