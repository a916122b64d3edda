// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The merges around a join, and the digests that spare a comparison.
#include <gtest/gtest.h>

#include "testing/kits/file_copies_test_kit.h"
#include "tsm/copy_digest.h"

namespace almanac::supervisor::copies {
namespace {

class Rounds : public FileCopiesTest {
 protected:
  Rounds() {
    client_clock_ = &nodes_.clock;
    Restart(TinyLimits());
    Fill(s_, Integers(key_, 0, 500));
    EXPECT_EQ(Upload().outcome, Outcome::kDone);
  }

  const std::string key_ = "m#!~#v";
  const MergeOptions round_{.mode = Mode::kSourceWins, .is_round = true};
};

TEST_F(Rounds, ATailSendsCompactedFlushesButNoOldValue) {
  Fill(s_, Integers(key_, 500, 10));
  ASSERT_EQ(Merge({.mode = Mode::kTail}).written, 10U);
  Fill(s_, Integers(key_, 510, 10)).Compact(2);
  // The destination has joined, and gets an overwrite before the source does.
  d_.copy->Write(Integers(key_, 505, 1, 2));
  EXPECT_EQ(Merge({.mode = Mode::kTail}).written, 10U);
  s_.copy->Write(Integers(key_, 505, 1, 2));
  EXPECT_EQ(d_.copy->Values(), s_.copy->Values());
}

TEST_F(Rounds, EachDestinationHasItsOwnTail) {
  MemoryNode& other = nodes_["o"];
  Progress other_task;
  ASSERT_EQ(copies_->Upload({shard_, "s", "o"}, {}, other_task, {}).outcome, Outcome::kDone);
  Fill(s_, Integers(key_, 500, 10));
  EXPECT_EQ(Merge({.mode = Mode::kTail}).written, 10U);
  EXPECT_EQ(copies_->Merge({shard_, "s", "o"}, {.mode = Mode::kTail}, other_task, {}).written, 10U);
  EXPECT_EQ(other.copy->Values(), s_.copy->Values());
}

TEST_F(Rounds, OnlyOneRoundReadsALargeCompactedFile) {
  Fill(s_, Integers(key_, 500, 10)).Compact();
  ASSERT_EQ(Merge(round_).written, 10U);
  Fill(s_, Integers(key_, 505, 10, 2));
  progress_.bytes_read = 0;
  EXPECT_EQ(Merge(round_).written, 10U);
  EXPECT_LT(progress_.bytes_read, s_.copy->FileBytes() / 2);
  EXPECT_EQ(d_.copy->Values(), s_.copy->Values());
}

TEST_F(Rounds, AShortRoundScansTheSourceOnceAndALongOneSeesADelete) {
  Restart({});
  ASSERT_TRUE(Merge(round_).IsSettled());
  const MergeOptions later{.mode = Mode::kSourceWins, .is_provisional = true, .is_round = true};
  int scans = 0;
  s_.after_stream = [&] { ++scans; };
  Fill(s_, Integers(key_, 500, 10));
  EXPECT_EQ(Merge(later).written, 10U);
  EXPECT_EQ(scans, 1);
  Fill(s_, Integers(key_, 510, 6000));
  d_.on_write = [this] {
    nodes_.clock.Advance(std::chrono::seconds(3));
    s_.copy->Delete(key_, {5600, 20'000});
  };
  EXPECT_EQ(Merge(later).outcome, Outcome::kDone);
  EXPECT_TRUE(d_.copy->Values() == s_.copy->Values());
}

TEST_F(Rounds, ADeleteDuringALongScanIsNotUndone) {
  Restart({});
  ASSERT_TRUE(Merge(round_).IsSettled());
  Fill(s_, Integers(key_, 500, 10));
  s_.after_stream = [this, is_first = true]() mutable {
    if (!std::exchange(is_first, false)) return;
    s_.copy->Delete(key_, {505, 600});
    nodes_.clock.Advance(std::chrono::seconds(30));
  };
  EXPECT_EQ(Merge({.mode = Mode::kSourceWins, .is_provisional = true, .is_round = true}).written,
            5U);
  EXPECT_TRUE(d_.copy->Values() == s_.copy->Values());
}

TEST_F(Rounds, AComparisonInPlaceOfATailRechecksOnlyAfterTheTimeOfATail) {
  Restart({});
  ASSERT_TRUE(Merge(round_).IsSettled());
  const auto scans_for = [this](int first, int seconds_per_write) {
    int scans = 0;
    Fill(s_, Integers(key_, first, 6000)).Compact();
    s_.after_stream = [&] { ++scans; };
    d_.on_write = [&] { nodes_.clock.Advance(std::chrono::seconds(seconds_per_write)); };
    nodes_.clock.Advance(std::chrono::minutes(1));
    EXPECT_EQ(Merge({.mode = Mode::kTail, .is_round = true}).written, 6000U);
    return scans;
  };
  const int without_recheck = scans_for(1000, 0);
  EXPECT_EQ(scans_for(10'000, 3), without_recheck);
  EXPECT_GT(scans_for(20'000, 6), without_recheck);
}

/// A round that has a backlog of twelve requests of 5,000 values, each of which takes four seconds.
class LongRound : public Rounds {
 protected:
  /// `arrivals` gives the number of values that clients write during each request.
  MergeReport MergeDuring(const std::function<int(int)>& arrivals, bool compacts = false) {
    Restart({});
    EXPECT_TRUE(Merge(round_).IsSettled());
    s_.copy->block_values = d_.copy->block_values = 1000;
    Fill(s_, Integers(key_, 500, 60'000));
    d_.on_write = [&, request = 0]() mutable {
      nodes_.clock.Advance(std::chrono::seconds(4));
      // These overwrite each other, so the size of the copy does not show them.
      Fill(s_, Integers(key_, 100'000, arrivals(++request)));
      if (compacts) s_.copy->Compact(1);
    };
    MergeReport report = Merge(round_);
    d_.on_write = nullptr;
    return report;
  }
};

TEST_F(LongRound, EndsIfClientsKeepWritingAsFastAsItDoes) {
  EXPECT_EQ(MergeDuring([](int) { return 4600; }).outcome, Outcome::kOutrun);
  EXPECT_TRUE(CheckUpload().has_original_changed);
  EXPECT_EQ(Merge({.mode = Mode::kTail}).outcome, Outcome::kDone);
  EXPECT_TRUE(d_.copy->Values() == s_.copy->Values());
  EXPECT_FALSE(CheckUpload().has_original_changed);
}

TEST_F(LongRound, EndsIfCompactionsHideEveryFlush) {
  EXPECT_EQ(MergeDuring([](int) { return 4600; }, /*compacts=*/true).outcome, Outcome::kOutrun);
}

TEST_F(LongRound, MergesABackfillToItsEnd) {
  EXPECT_EQ(MergeDuring([](int) { return 0; }).written, 60'000U);
}

TEST_F(LongRound, OutlastsSlowWritesAndOneBurst) {
  EXPECT_EQ(MergeDuring([](int request) { return request == 5 ? 20'000 : 2000; }).written, 60'000U);
}

TEST_F(Rounds, ARoundSendsAllFilesThatTheUploadHasLeftOut) {
  ASSERT_TRUE(copies_->Remove("d", shard_.id, {}));
  s_.copy->Delete(key_, {0, 0});
  ASSERT_EQ(Upload({.omits_tombstoned = true}).outcome, Outcome::kDone);
  const ModelValues older = s_.copy->Values();
  d_.on_write = [this] {
    nodes_.clock.Advance(std::chrono::seconds(10));
    Fill(s_, Integers(key_, 1000, 200));
  };
  EXPECT_EQ(Merge(round_).outcome, Outcome::kDone);
  EXPECT_EQ(d_.copy->Values(), older);
}

TEST_F(Rounds, ALongTailDoesNotBringBackADeletedValue) {
  Fill(s_, Integers(key_, 500, 12'000));
  d_.on_write = [this, is_first = true]() mutable {
    if (!std::exchange(is_first, false)) return;
    nodes_.clock.Advance(std::chrono::seconds(6));
    s_.copy->Delete(key_, {5600, 20'000});
  };
  EXPECT_EQ(Merge({.mode = Mode::kTail}).outcome, Outcome::kDone);
  EXPECT_TRUE(d_.copy->Values() == s_.copy->Values());
}

/// Two equal copies that are cut differently.
class VerifiedFiles : public FileCopiesTest {
 protected:
  VerifiedFiles() {
    Restart(TinyLimits());
    Fill(s_, Integers("m#!~#v", 0, 500));
    Fill(d_, Integers("m#!~#v", 0, 200));
    Fill(d_, Integers("m#!~#v", 200, 300));
  }
  std::vector<model::VerifiedCopy> Verify() {
    auto equal = Merge({.mode = Mode::kCompare, .counts_surplus = true, .reads_whole = true}).equal;
    Restart(TinyLimits());
    return equal;
  }
};

TEST_F(VerifiedFiles, AProofJoinsAgainAfterADelete) {
  const auto verified = Verify();
  ASSERT_EQ(verified.size(), 2U);
  d_.copy->Delete("m#!~#v", {7, 7});
  EXPECT_EQ(Merge({.mode = Mode::kCompare, .is_proof = true, .verified = verified}).missing, 1U);
}

TEST_F(VerifiedFiles, DamageSinceTheVerdictIsFound) {
  const auto verified = Verify();
  ASSERT_TRUE(verified.at(0).is_checked && verified.at(1).is_checked);
  s_.copy->files.begin()->second.bytes[20] ^= 1;
  EXPECT_EQ(Merge({.is_proof = true, .verified = verified}).outcome, Outcome::kRefused);
  ASSERT_TRUE(copies_->Remove("d", shard_.id, {}));
  EXPECT_EQ(Upload({.checked_digest = verified[0].digest}).outcome, Outcome::kRefused);
}

TEST_F(VerifiedFiles, AnUploadWithoutAVerdictRefusesDamageInEachByteOfTheBlocks) {
  s_.copy = nullptr;
  std::string& file = Fill(s_, Integers("m#!~#v", 0, 20)).files.begin()->second.bytes;
  const std::uint64_t index_offset =
      tsm::ParseFooter(file.substr(file.size() - tsm::kFooterBytes), file.size()).value();
  for (std::size_t at = 0; at < index_offset; ++at) {
    d_.copy = nullptr;
    file[at] ^= 1;
    ASSERT_EQ(Upload().outcome, Outcome::kRefused) << at;
    file[at] ^= 1;
  }
  d_.copy = nullptr;
  EXPECT_EQ(Upload().outcome, Outcome::kDone);
}

TEST_F(VerifiedFiles, AConflictOrAnExcusedValueGivesNoDigests) {
  Fill(s_, Integers("m#!~#v", 500, 1));
  d_.after_stream = [this] { d_.copy->Write(Integers("m#!~#v", 500, 1)); };
  EXPECT_TRUE(Verify().empty());
  d_.after_stream = nullptr;
  EXPECT_EQ(Verify().size(), 2U);
  Fill(s_, Integers("m#!~#v", 500, 1, 2));
  EXPECT_TRUE(Verify().empty());
}

TEST_F(VerifiedFiles, IdenticalFilesAreEqualButUnchecked) {
  d_.copy->files = s_.copy->files;
  EXPECT_FALSE(Verify().at(0).is_checked);
}

TEST(FileDigest, DoesNotDependOnThePieces) {
  const std::string bytes(5000, 'x');
  tsm::FileDigest digest;
  digest.Add(bytes.substr(0, 7));
  digest.Add(bytes.substr(7));
  EXPECT_EQ(digest.Finish(), DigestOf(bytes));
}

}  // namespace
}  // namespace almanac::supervisor::copies
