// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Operations on nodes that cut their streams, open shards without their files, or disagree on a
// field's type.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "testing/kits/file_copies_test_kit.h"

namespace almanac::supervisor::copies {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class UnreliableNodes : public FileCopiesTest {
 protected:
  /// Three files of `count` values each.
  static MemoryCopy& FillFiles(MemoryNode& node, std::int64_t count = 10) {
    Fill(node, Integers("m#!~#v", 0, count));
    Fill(node, Integers("m#!~#v", count, count));
    return Fill(node, Integers("m#!~#v", 2 * count, count));
  }
  /// A write follows each stream, so the listing is never exact.
  static void KeepWriting(MemoryNode& node) {
    node.after_stream = [&node, time = 0]() mutable {
      node.copy->Write(Integers("late#!~#v", ++time, 1));
    };
  }
  MergeReport Prove(bool may_reopen = false) {
    return Merge({.mode = Mode::kCompare, .is_proof = true, .may_reopen = may_reopen});
  }
};

TEST_F(UnreliableNodes, ACutStreamProvesNothingWhateverTheCopysSize) {
  for (const Tuning& tuning : {Tuning(), TinyLimits()}) {
    for (const bool hides_statistics : {false, true}) {
      for (const std::size_t files : {0U, 1U, 2U}) {
        Restart(tuning);
        s_ = {};
        d_ = {};
        FillFiles(s_, 100);
        FillFiles(d_, 100).files.erase({3, 1});
        s_.hides_statistics = hides_statistics;
        s_.streamed_files_max = files;
        const MergeReport proof = Prove();
        EXPECT_EQ(proof.outcome, Outcome::kPartlyRead) << files;
        EXPECT_EQ(proof.source_version, "");
        EXPECT_THAT(proof.reason, AllOf(HasSubstr("data node s sent " + std::to_string(files)),
                                        HasSubstr("file descriptors")));
        s_.streamed_files_max = 3;
        EXPECT_EQ(Prove().missing, 100U) << "the cut pass must not be remembered";
      }
    }
  }
}

TEST_F(UnreliableNodes, AStreamThatIsCutOnceIsReadAgain) {
  FillFiles(s_);
  s_.streamed_files_max = 1;
  s_.after_stream = [this] { s_.streamed_files_max = 3; };
  EXPECT_EQ(Merge({}).written, 30U);
  EXPECT_EQ(d_.copy->Values(), s_.copy->Values());
}

TEST_F(UnreliableNodes, ACutStreamOfTheDestinationOverwritesNoNewerValue) {
  FillFiles(s_);
  Fill(d_, Integers("m#!~#v", 0, 20));
  const ModelValues newer = Fill(d_, Integers("m#!~#v", 20, 10, /*seed=*/2)).Values();
  d_.streamed_files_max = 1;
  EXPECT_EQ(Merge({}).outcome, Outcome::kPartlyRead);
  EXPECT_EQ(d_.copy->Values(), newer);
}

TEST_F(UnreliableNodes, ACutStreamOfEitherReplicaHidesNoSurplus) {
  Fill(s_, Integers("m#!~#v", 0, 10));
  FillFiles(d_);
  d_.streamed_files_max = 1;
  EXPECT_EQ(Merge({.mode = Mode::kCompare, .counts_surplus = true}).outcome, Outcome::kPartlyRead);
}

TEST_F(UnreliableNodes, TheLastCheckBeforeADeletionSeesAFileThatTheStreamLacks) {
  FillFiles(s_);
  FillFiles(d_);
  const MergeReport proof = Prove();
  ASSERT_TRUE(proof.IsSettled());
  ASSERT_TRUE(IsUnchanged(proof));
  Fill(s_, Integers("m#!~#v", 30, 1));
  s_.streamed_files_max = 3;
  EXPECT_FALSE(copies_->IsUnchanged("s", shard_, proof.source_version, {}).has_value());
}

TEST_F(UnreliableNodes, StatisticsConfirmABusyCopyAndWithoutThemNothingIsProved) {
  FillFiles(s_);
  FillFiles(d_);
  KeepWriting(s_);
  const MergeReport confirmed = Prove();
  EXPECT_EQ(confirmed.unconfirmed, "");
  EXPECT_NE(confirmed.source_version, "");

  s_.hides_statistics = true;
  s_.on_stream = [this] {
    d_.copy->Write(s_.copy->Values());
    return std::string::npos;
  };
  const MergeReport unconfirmed = Prove();
  EXPECT_EQ(unconfirmed.outcome, Outcome::kDone);
  EXPECT_EQ(unconfirmed.missing, 0U);
  EXPECT_FALSE(unconfirmed.IsSettled());
  EXPECT_EQ(unconfirmed.source_version, "");
  EXPECT_THAT(unconfirmed.unconfirmed, HasSubstr("debug-user"));
}

TEST_F(UnreliableNodes, WithoutStatisticsAnExactListingAtRestIsAProof) {
  FillFiles(s_).deleted_log_bytes = 73'664;
  FillFiles(d_);
  s_.hides_statistics = d_.hides_statistics = true;
  const MergeReport proof = Prove();
  EXPECT_TRUE(proof.IsSettled()) << proof.reason << proof.unconfirmed;
  EXPECT_TRUE(IsUnchanged(proof));
}

TEST_F(UnreliableNodes, CopiesAtRestShareOneListingHoweverOftenTheyAreRead) {
  client_clock_ = &nodes_.clock;
  Fill(s_, Integers("m#!~#v", 0, 10));
  Fill(d_, Integers("m#!~#v", 0, 10));
  for (const int comparisons : {10, 100}) {
    Restart({});
    s_.listings = 0;
    const Instant since = nodes_.clock.Now();
    nodes_.clock.Advance(std::chrono::seconds(1));
    for (int i = 0; i < comparisons; ++i) {
      ASSERT_TRUE(
          Merge({.mode = Mode::kCompare, .counts_surplus = true, .since = since}).IsSettled());
    }
    EXPECT_EQ(s_.listings, 1);
    EXPECT_EQ(s_.statistics_reads + d_.statistics_reads, 0);
  }
}

TEST_F(UnreliableNodes, AnOwnersCopyThatOpenedWithoutItsFilesIsNeitherFlushedNorReopened) {
  FillFiles(s_).OpenWithoutFiles();
  source_history_.has_had_files = true;
  for (const int written : {0, 1}) {
    s_.copy->Write(Integers("m#!~#v", 30, written));
    const UploadReport upload = Upload();
    EXPECT_EQ(upload.outcome, Outcome::kSourceUnflushed);
    EXPECT_THAT(upload.reason, AllOf(HasSubstr("without its files"), HasSubstr("restart it")));
    EXPECT_EQ(Merge({}).outcome, Outcome::kSourceUnflushed);
  }
  EXPECT_EQ(s_.reopenings, 0);
  EXPECT_EQ(s_.copy->unread.size(), 3U);
}

TEST_F(UnreliableNodes, ACopyThatRestartedBeforeItsFirstFlushIsReadLikeAnyOther) {
  s_.copy = std::make_unique<MemoryCopy>();
  s_.copy->Write(Integers("m#!~#v", 0, 10));
  s_.copy->OpenWithoutFiles();
  s_.copy->has_replayed_log = true;
  EXPECT_EQ(Upload().outcome, Outcome::kDone);
  EXPECT_EQ(d_.copy->Values(), Integers("m#!~#v", 0, 10));
  EXPECT_EQ(s_.reopenings, 0);
}

TEST_F(UnreliableNodes, ACopyThatADeleteHasEmptiedInThisIncarnationIsTrusted) {
  s_.copy = std::make_unique<MemoryCopy>();
  source_history_ = {.started = 1, .has_had_files = true};
  EXPECT_TRUE(Prove().IsSettled());
  ++s_.incarnation;
  EXPECT_EQ(Prove().outcome, Outcome::kSourceUnflushed) << "the old statistics must not count";
}

TEST_F(UnreliableNodes, ADisownedCopyIsReopenedBeforeItsProofWhateverItsFileCount) {
  for (const bool is_flushed_since : {false, true}) {
    s_ = {};
    Restart({});
    FillFiles(s_).OpenWithoutFiles();
    if (is_flushed_since) Fill(s_, Integers("m#!~#v", 0, 10));
    EXPECT_EQ(Prove(/*may_reopen=*/true).missing, 30U);
    EXPECT_EQ(s_.reopenings, 1);
  }
}

TEST_F(UnreliableNodes, ACopyThatHasNotLoadedItsLogProvesNothingUntilItIsReopened) {
  FillFiles(d_);
  MemoryCopy& copy = FillFiles(s_);
  copy.unread_log = Integers("m#!~#v", 30, 5);
  copy.writes = copy.log_writes = 0;
  EXPECT_THAT(Prove().reason, HasSubstr("without its write-ahead log"));
  EXPECT_EQ(s_.reopenings, 0);
  EXPECT_EQ(Prove(/*may_reopen=*/true).missing, 5U);
  EXPECT_EQ(s_.reopenings, 1);
}

TEST_F(UnreliableNodes, AnOldLogOnANewDiskIsComparedButNotMerged) {
  FillFiles(d_);
  s_.copy = std::make_unique<MemoryCopy>();
  s_.copy->Write(Integers("new#!~#v", 0, 5));
  EXPECT_EQ(Merge({.distrusts_log = true}).written, 5U);

  ++s_.incarnation;
  s_.copy->has_replayed_log = true;
  EXPECT_EQ(Merge({.distrusts_log = true}).outcome, Outcome::kDone) << "it has no value of its own";
  s_.copy->Write(Integers("dropped#!~#v", 0, 5));
  const MergeReport refused = Merge({.distrusts_log = true});
  EXPECT_EQ(refused.outcome, Outcome::kRefused);
  EXPECT_THAT(refused.reason, HasSubstr("strays delete s 7"));
  EXPECT_EQ(d_.copy->Values().size(), 35U);
}

TEST_F(UnreliableNodes, ChecksOfIndexesAndFlushesShareOneReadOfTheStatistics) {
  Fill(s_, Integers("m#!~#v", 0, 10));
  source_history_.has_had_files = true;
  for (const int checks : {10, 100}) {
    Restart({});
    s_.statistics_reads = 0;
    for (int i = 0; i < checks; ++i) {
      ASSERT_EQ(copies_->CheckIndex("s", shard_, IndexMode::kCheck, progress_, {}).outcome,
                Outcome::kDone);
    }
    EXPECT_EQ(s_.statistics_reads, 1);
  }
}

TEST_F(UnreliableNodes, ACopyIsReopenedOnceEvenIfTheLeaderChanges) {
  s_.copy = std::make_unique<MemoryCopy>();
  for (int leader = 0; leader < 3; ++leader) {
    Restart({});
    EXPECT_TRUE(Prove(/*may_reopen=*/true).IsSettled());
  }
  EXPECT_EQ(s_.reopenings, 1);
}

TEST_F(UnreliableNodes, ANewCopyThatTakesWritesIsNeverReopened) {
  s_.copy = std::make_unique<MemoryCopy>();
  s_.copy->Write(Integers("m#!~#v", 0, 10));
  EXPECT_EQ(Prove(/*may_reopen=*/true).missing, 10U);
  EXPECT_EQ(s_.reopenings, 0);
}

TEST_F(UnreliableNodes, AReopeningWaitsForADeleteOnAnyNode) {
  FillFiles(s_).OpenWithoutFiles();
  d_.queries = R"({"series":[{"values":[[7,"SHOW USERS;\nDROP SERIES FROM m","db"]]}]})";
  const MergeReport waiting = Prove(/*may_reopen=*/true);
  EXPECT_EQ(waiting.outcome, Outcome::kRetry);
  EXPECT_THAT(waiting.reason, HasSubstr("DELETE or DROP"));
  EXPECT_EQ(s_.reopenings, 0);
  d_.queries = "{}";
  EXPECT_EQ(Prove(/*may_reopen=*/true).missing, 30U);
}

TEST_F(UnreliableNodes, AFailedReopeningIsNotRepeatedAndNothingIsFlushed) {
  FillFiles(s_).OpenWithoutFiles();
  s_.copy->Write(Integers("m#!~#v", 30, 1));
  s_.fails_to_reopen = true;
  for (int attempt = 0; attempt < 3; ++attempt) {
    const MergeReport proof = Prove(/*may_reopen=*/true);
    EXPECT_EQ(proof.outcome, Outcome::kSourceUnflushed);
    EXPECT_THAT(proof.reason, HasSubstr("restart it"));
  }
  EXPECT_EQ(s_.reopenings, 1);
  EXPECT_EQ(s_.copy->unread.size(), 3U);
}

TEST_F(UnreliableNodes, AFieldWithTwoTypesIsNamedAndNotWritten) {
  Fill(s_, Integers("t,host=a#!~#x", 0, 3));
  Fill(d_, {{{"t,host=b#!~#x", tsm::ValueType::kFloat, 1}, "0"}});
  s_.field_type = dn::MapTypeAnswer::kInteger;
  d_.field_type = dn::MapTypeAnswer::kFloat;
  const MergeReport report = Merge({.counts_surplus = true});
  EXPECT_EQ(report.outcome, Outcome::kTypeConflict);
  EXPECT_THAT(report.reason, AllOf(HasSubstr(R"(field "x" of measurement "t")"),
                                   HasSubstr("integer on s, float on d")));
  EXPECT_EQ(report.missing + report.written + report.surplus.value_or(1), 0U);
  EXPECT_FALSE(Prove().IsSettled());
}

}  // namespace
}  // namespace almanac::supervisor::copies
