// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The merge join against a model of plain maps, also while clients change the copies.
#include <array>
#include <bit>
#include <random>

#include <gtest/gtest.h>

#include "testing/kits/file_copies_test_kit.h"

namespace almanac::supervisor::copies {
namespace {

using enum tsm::ValueType;

/// Gives both copies a random history. The parameter is the seed.
class RandomCopiesTest : public FileCopiesTest, public ::testing::WithParamInterface<unsigned> {
 protected:
  static constexpr std::array<std::pair<std::string_view, tsm::ValueType>, 6> kColumns{{
      {"cpu,host=a#!~#idle", kFloat},
      {R"("m",t\ 1=x\,y#!~#f "=,\g)", kInteger},
      {"m#!~#on", kBoolean},
      {"m#!~#text", kString},
      {"m#!~#u", kUnsigned},
      {"m,h=b#!~#u", kUnsigned},
  }};

  std::uint64_t Below(std::uint64_t limit) { return random_() % limit; }
  /// Half of all times lie close together.
  std::int64_t Time() {
    return kGroupStart + static_cast<std::int64_t>(Below(60) * (Below(2) == 0 ? 1 : 17'000));
  }
  ModelValues Values(std::uint64_t count) {
    ModelValues values;
    while (count-- > 0) {
      const auto& [key, type] = kColumns[Below(kColumns.size())];
      std::uint64_t bits = type == kBoolean ? Below(2) : random_();
      if (type == kFloat) bits = std::bit_cast<std::uint64_t>(static_cast<double>(bits) / -7e9);
      values[{std::string(key), type, Time()}] =
          type == kString ? std::string(Below(4), "\"\\,x"[Below(4)]) : std::to_string(bits);
    }
    return values;
  }
  void ChangeCopies() {
    for (std::uint64_t steps = 1 + Below(6); steps-- > 0;) {
      const std::uint64_t kind = Below(8);
      const ModelValues values = Values(1 + Below(80));
      const std::string key(kColumns[Below(kColumns.size())].first);
      const tsm::TimeRange times{Time(), Time()};
      for (MemoryCopy* copy : {s_.copy.get(), d_.copy.get()}) {
        if (Below(4) == 0) continue;
        if (kind == 0) copy->Compact();
        if (kind == 1) copy->Delete(key, times);
        if (kind > 1) copy->Write(values);
        if (Below(2) == 0) copy->Flush();
      }
    }
  }
  /// With every fourth seed, files are small. With another fourth, few indexes fit the memory.
  void RestartWithAnyLimits() {
    Tuning tuning = GetParam() % 4 == 0 ? Tuning{} : TinyLimits();
    if (GetParam() % 4 == 1) tuning.shared_bytes = 24 << 10;
    Restart(tuning);
  }
  /// The counts of missing and differing values.
  [[nodiscard]] std::pair<std::uint64_t, std::uint64_t> Differences() const {
    const ModelValues theirs = d_.copy->Values();
    std::pair<std::uint64_t, std::uint64_t> counts;
    for (const auto& [place, value] : s_.copy->Values()) {
      const auto found = theirs.find(place);
      if (found == theirs.end()) ++counts.first;
      if (found != theirs.end() && found->second != value) ++counts.second;
    }
    return counts;
  }

  std::mt19937_64 random_{GetParam()};
};

TEST_P(RandomCopiesTest, ProofsCountAndMergesAddExactlyWhatIsMissing) {
  RestartWithAnyLimits();
  Fill(s_, Values(300));
  ASSERT_EQ(Upload().outcome, Outcome::kDone);
  d_.copy->block_values = 3;
  for (int round = 0; round < 3; ++round) {
    ChangeCopies();
    const MergeReport proof = Merge({.mode = Mode::kCompare, .is_proof = true});
    ASSERT_EQ(proof.outcome, Outcome::kDone) << proof.reason;
    EXPECT_EQ(proof.missing, Differences().first);
    EXPECT_TRUE(IsUnchanged(proof));

    ModelValues expected = d_.copy->Values();
    expected.merge(s_.copy->Values());
    const MergeReport merged = Merge({.mode = Mode::kAddMissing});
    ASSERT_EQ(merged.outcome, Outcome::kDone) << merged.reason;
    EXPECT_EQ(merged.written, proof.missing);
    EXPECT_EQ(d_.copy->Values(), expected);
    EXPECT_TRUE(Merge({.is_proof = true}).IsSettled());
  }
}

TEST_P(RandomCopiesTest, TheSourceWinsWhateverTheOrderOfTheFiles) {
  RestartWithAnyLimits();
  Fill(s_, Values(5));
  Fill(d_, Values(5)).block_values = 3;
  for (int round = 0; round < 3; ++round) {
    ChangeCopies();
    const MergeReport compared = Merge({.mode = Mode::kCompare});
    ASSERT_EQ(compared.outcome, Outcome::kDone) << compared.reason;
    EXPECT_EQ(std::pair(compared.missing, compared.differing), Differences());

    ModelValues expected = s_.copy->Values();
    expected.merge(d_.copy->Values());
    const MergeReport merged = Merge({.mode = Mode::kSourceWins});
    ASSERT_EQ(merged.outcome, Outcome::kDone) << merged.reason;
    EXPECT_EQ(d_.copy->Values(), expected);
    EXPECT_TRUE(Merge({.mode = Mode::kSourceWins}).IsSettled());
  }
}

TEST_P(RandomCopiesTest, CompactionsDuringAProofHideNoMissingValue) {
  Restart(TinyLimits());
  Fill(s_, Values(300));
  ASSERT_EQ(Upload().outcome, Outcome::kDone);
  ChangeCopies();
  for (MemoryNode* node : {&s_, &d_}) {
    node->on_stream = [node, left = Below(12)]() mutable {
      if (left-- == 0) node->copy->Compact();
      return std::string::npos;
    };
  }
  const MergeReport proof = Merge({.mode = Mode::kCompare, .is_proof = true});
  ASSERT_EQ(proof.outcome, Outcome::kDone) << proof.reason;
  EXPECT_EQ(proof.missing, Differences().first);
}

TEST_P(RandomCopiesTest, OneJoinCountsBothDirectionsAndTheConflicts) {
  RestartWithAnyLimits();
  Fill(s_, Values(300));
  ASSERT_EQ(Upload().outcome, Outcome::kDone);
  d_.copy->block_values = 3;
  for (int round = 0; round < 4; ++round) {
    ChangeCopies();
    const MergeReport compared = Merge({.mode = Mode::kCompare, .counts_surplus = true});
    ASSERT_EQ(compared.outcome, Outcome::kDone) << compared.reason;
    EXPECT_EQ(std::pair(compared.missing, compared.differing), Differences());
    std::swap(s_.copy, d_.copy);
    EXPECT_EQ(compared.surplus, Differences().first);
    std::swap(s_.copy, d_.copy);
  }
}

TEST_P(RandomCopiesTest, WhatClientsDeleteOrOverwriteDuringALongMergeDoesNotReturn) {
  Restart(TinyLimits());
  for (int file = 0; file < 4; ++file) Fill(s_, Values(file == 2 ? 3 : 250));
  Fill(d_, Values(40));
  ModelValues expected = d_.copy->Values();
  expected.merge(s_.copy->Values());
  int writes = 0;
  d_.after_write = [&] {
    ++writes;
    const ModelValues newer = Values(Below(3) * 10);
    const std::string key(kColumns[Below(kColumns.size())].first);
    const tsm::TimeRange times =
        Below(2) == 0 ? tsm::TimeRange{Time(), Time()} : tsm::TimeRange{1, 0};
    for (MemoryCopy* copy : {s_.copy.get(), d_.copy.get()}) {
      copy->Delete(key, times);
      copy->Write(newer);
      // Before the leader has seen the tombstones.
      if (Below(2) == 0) copy->Compact(1 + Below(4));
    }
    std::erase_if(expected, [&](const auto& entry) {
      return std::get<0>(entry.first) == key && times.Contains(std::get<2>(entry.first));
    });
    for (const auto& [place, value] : newer) expected[place] = value;
  };
  const MergeReport merged = Merge({.mode = Mode::kAddMissing});
  ASSERT_EQ(merged.outcome, Outcome::kDone) << merged.reason;
  EXPECT_GE(writes, 3);
  EXPECT_EQ(d_.copy->Values(), expected);
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomCopiesTest, ::testing::Range(0U, 48U));

using MergeJoinTest = FileCopiesTest;

TEST_F(MergeJoinTest, ASlowMergeLooksAgainBeforeEachWrite) {
  Tuning tuning;
  tuning.recheck_interval = Duration(-1);
  Restart(tuning);
  Fill(s_, Integers("m#!~#v", 0, 12'000));
  d_.after_write = [&] {
    for (MemoryNode* node : {&s_, &d_}) node->copy->Delete("m#!~#v", {100, 11'899});
  };
  EXPECT_EQ(Merge({}).written, 5100U);
  EXPECT_EQ(d_.copy->Values(), s_.copy->Values());
}

TEST_F(MergeJoinTest, ASmallFileThatADeleteHasRemovedWithoutATraceSuppliesNothing) {
  Tuning tuning = TinyLimits();
  tuning.large_bytes = 32 << 10;
  Restart(tuning);
  Fill(s_, Integers("m#!~#z", 0, 3));
  Fill(s_, Integers("m#!~#v", 0, 500));
  d_.after_write = [&] {
    s_.copy->files.erase({1, 1});
    s_.copy->Tick();
  };
  EXPECT_EQ(Merge({}).written, 500U);
  EXPECT_EQ(d_.copy->Values(), s_.copy->Values());
}

TEST_F(MergeJoinTest, BlocksOfAKeyMayOverlapAndLieInAnyOrder) {
  std::string bytes;
  tsm::FileWriter writer(tsm::AppendTo(&bytes));
  ModelValues expected;
  for (const std::int64_t first : {40, 0, 35, 10, 8}) {
    tsm::Column column;
    column.Reset(kInteger);
    for (std::int64_t time = first; time < first + 10; ++time) {
      column.Add(time, static_cast<std::uint64_t>(first));
      expected[{"m#!~#v", kInteger, time}] = std::to_string(first);
    }
    ASSERT_TRUE(writer.Add("m#!~#v", column));
  }
  ASSERT_TRUE(writer.Finish());
  Fill(s_, {}).files[{1, 1}] = {bytes, expected, 0};
  EXPECT_EQ(Merge({}).written, expected.size());
  EXPECT_EQ(d_.copy->Values(), expected);
  EXPECT_EQ(Merge({.mode = Mode::kCompare, .counts_surplus = true}).differing, 0U);
}

TEST_F(MergeJoinTest, PointsThatAClientWritesAgainAndAgainAreNotMissing) {
  Fill(d_, Integers("m#!~#v", 0, 60));
  for (int flush = 0; flush < 3; ++flush) Fill(s_, Integers("m#!~#v", 0, 60));
  EXPECT_TRUE(Merge({.mode = Mode::kSourceWins}).IsSettled());
}

TEST_F(MergeJoinTest, NothingIsWrittenIfALaterKeyShowsAnotherShard) {
  Restart(TinyLimits());
  ModelValues values = Integers("m#!~#a", 0, 500);
  values.merge(Integers("m#!~#z", kGroupEnd, 1));
  Fill(s_, values);
  EXPECT_EQ(Merge({}).outcome, Outcome::kRefused);
  EXPECT_EQ(d_.copy, nullptr);
}

TEST_F(MergeJoinTest, AnEarlierJoinProvesNothingOnceTheDestinationHasLostAFile) {
  Restart(TinyLimits());
  Fill(s_, Integers("m#!~#v", 0, 600));
  Fill(d_, Integers("m#!~#v", 0, 500));
  Fill(d_, Integers("m#!~#v", 500, 100));
  ASSERT_TRUE(Merge({}).IsSettled());
  d_.copy->files.erase({2, 1});
  Fill(d_, Integers("m#!~#w", 0, 1)).Compact(1);
  EXPECT_EQ(Merge({.mode = Mode::kCompare, .is_proof = true}).missing, 100U);
}

}  // namespace
}  // namespace almanac::supervisor::copies
