// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Comparisons, merges and uploads between nodes in memory, checked against plain maps.
#include "supervisor/copies/file_copies.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "testing/kits/file_copies_test_kit.h"

namespace almanac::supervisor::copies {
namespace {

using enum tsm::ValueType;
using ::testing::HasSubstr;

// Other moves share all of these listings but the last, which precedes the deletion.
TEST_F(FileCopiesTest, ASmallMoveNeedsTwoListingsAndNoStatistics) {
  client_clock_ = &nodes_.clock;
  Restart({});
  const Instant since = nodes_.clock.Now();
  nodes_.clock.Advance(std::chrono::seconds(1));
  const ModelValues values = Integers("m#!~#v", 0, 100);
  Fill(s_, values);
  const UploadReport uploaded = Upload();
  ASSERT_EQ(uploaded.outcome, Outcome::kDone) << uploaded.reason;
  EXPECT_EQ(uploaded.bytes, s_.copy->files.begin()->second.bytes.size());
  EXPECT_TRUE(CheckUpload().IsSettled());
  EXPECT_TRUE(Merge({.mode = Mode::kSourceWins, .since = since}).IsSettled());
  EXPECT_TRUE(Merge({.mode = Mode::kTail}).IsSettled());
  const MergeReport proof = Merge({.is_proof = true, .since = since});
  EXPECT_TRUE(proof.IsSettled() && IsUnchanged(proof));
  EXPECT_TRUE(copies_->Remove("s", shard_.id, {}));
  EXPECT_TRUE(copies_->Remove("s", shard_.id, {}));
  EXPECT_EQ(d_.copy->Values(), values);
  EXPECT_EQ(s_.listings + d_.listings, 2);
  EXPECT_EQ(s_.statistics_reads + d_.statistics_reads, 0);
}

TEST_F(FileCopiesTest, AnUploadFillsTheCopyOfTheProbe) {
  Fill(s_, Integers("m#!~#v", 0, 5));
  EXPECT_TRUE(copies_->BeginProbe("d", shard_, {}));
  datanode::HeldShard listed = observer_->List("d", datanode::kNow, {})->value->at(shard_.id);
  EXPECT_TRUE(copies_->EndProbe("d", shard_.id, &listed));
  EXPECT_FALSE(copies_->EndProbe("d", shard_.id, nullptr));
  listed.size_bytes = datanode::kBytesWithoutAPointMax + 1;
  EXPECT_FALSE(copies_->EndProbe("d", shard_.id, &listed));
  ASSERT_EQ(Upload().outcome, Outcome::kDone);
  EXPECT_EQ(d_.copy->Values(), s_.copy->Values());
  EXPECT_EQ(d_.creations[shard_.id.value()], 1);
}

TEST_F(FileCopiesTest, AProbeRefusesACopyThatHasOpenedWithoutItsFiles) {
  Fill(d_, Integers("m#!~#v", 0, 5)).OpenWithoutFiles();
  EXPECT_FALSE(copies_->BeginProbe("d", shard_, {}));
  d_.is_full = true;
  const datanode::HeldShard empty;
  EXPECT_FALSE(copies_->BeginProbe("d", shard_, {}) && copies_->EndProbe("d", shard_.id, &empty));
  EXPECT_NE(d_.copy, nullptr);
}

TEST_F(FileCopiesTest, AnUploadDoesNotClaimACopyThatWasThereBefore) {
  Fill(d_, Integers("m#!~#v", 0, 5));
  EXPECT_TRUE(Upload().is_destination_untouched);
  Fill(s_, Integers("m#!~#v", 5, 5));
  EXPECT_TRUE(Upload().is_destination_untouched);
}

TEST_F(FileCopiesTest, ALargeFileIsNotStreamedAgainForNewWrites) {
  Restart(TinyLimits());
  const std::uint64_t size =
      Fill(s_, Integers("m#!~#v", 0, 3000)).files.begin()->second.bytes.size();
  ASSERT_EQ(Upload().outcome, Outcome::kDone);
  std::uint64_t before = s_.streamed_bytes + d_.streamed_bytes;
  EXPECT_TRUE(CheckUpload().IsSettled());
  EXPECT_TRUE(Merge({.mode = Mode::kSourceWins}).IsSettled());
  EXPECT_EQ(s_.streamed_bytes + d_.streamed_bytes, before);

  for (const std::int64_t first : {5000, 6000}) {
    s_.copy->Write(Integers("m#!~#v", first, 3));
    EXPECT_EQ(Merge({.mode = Mode::kSourceWins}).written, 3U);
    EXPECT_TRUE(Merge({.mode = Mode::kSourceWins}).IsSettled());
  }
  EXPECT_LT(s_.streamed_bytes + d_.streamed_bytes - before, size);

  s_.copy->Write(Integers("m#!~#v", 7000, 3));
  d_.copy->Write(Integers("m#!~#v", 7000, 3));
  const MergeReport proof = Merge({.is_proof = true});
  before = s_.streamed_bytes;
  EXPECT_TRUE(proof.IsSettled() && IsUnchanged(proof));
  EXPECT_EQ(s_.streamed_bytes, before);
}

TEST_F(FileCopiesTest, AProofSeesDamageThatTheListingDoesNotShow) {
  Restart(TinyLimits());
  Fill(s_, Integers("m#!~#v", 0, 500));
  ASSERT_EQ(Upload().outcome, Outcome::kDone);
  ASSERT_TRUE(Merge({.is_proof = true}).IsSettled());
  d_.copy->files.begin()->second.bytes[100] ^= 1;
  const MergeReport proof = Merge({.is_proof = true});
  EXPECT_EQ(proof.outcome, Outcome::kRefused);
  EXPECT_THAT(proof.reason, HasSubstr("000000001-000000001.tsm on data node d"));
}

TEST_F(FileCopiesTest, AWriteToTheCacheEndsAProof) {
  for (const Tuning& tuning : {Tuning{}, TinyLimits()}) {
    Restart(tuning);
    d_.copy.reset();
    Fill(s_, Integers("m#!~#v", 0, 500));
    ASSERT_EQ(Upload().outcome, Outcome::kDone);
    const MergeReport proof = Merge({.is_proof = true});
    s_.copy->Write(Integers("m#!~#v", 900, 1));
    EXPECT_FALSE(IsUnchanged(proof));
  }
}

TEST_F(FileCopiesTest, ValuesThatAreOnlyInACacheProveNothing) {
  Fill(s_, Integers("m#!~#v", 0, 5));
  Fill(d_, {}).Write(Integers("m#!~#v", 0, 5));
  d_.is_full = true;
  EXPECT_EQ(Merge({.is_proof = true}).outcome, Outcome::kDestinationUnflushed);
  s_.is_full = true;
  EXPECT_EQ(Merge({.is_proof = true}).outcome, Outcome::kSourceUnflushed);
  EXPECT_EQ(Upload().outcome, Outcome::kSourceUnflushed);
}

TEST_F(FileCopiesTest, AnIncompleteStreamProvesNothing) {
  Fill(s_, Integers("m#!~#v", 0, 5));
  Fill(d_, Integers("m#!~#v", 0, 5));
  Fill(s_, Integers("m#!~#v", 5, 5));
  s_.on_stream = [] { return std::size_t{1024}; };  // Between the two files.
  EXPECT_EQ(Merge({.is_proof = true}).outcome, Outcome::kRetry);
  s_.on_stream = [&] {
    s_.copy->files.erase(std::prev(s_.copy->files.end()));
    return std::string::npos;
  };
  s_.after_stream = [&] { s_.copy.reset(); };
  EXPECT_EQ(Merge({.is_proof = true}).outcome, Outcome::kRetry);
}

TEST_F(FileCopiesTest, ACopyOfAnotherShardIsNeitherMergedNorUploaded) {
  Fill(s_, Integers("m#!~#v", 0, 5)).directory = "payroll/rp/7/";
  EXPECT_EQ(Merge({}).outcome, Outcome::kRefused);
  EXPECT_EQ(Upload().outcome, Outcome::kRefused);
  for (const std::int64_t first : {kGroupStart - 1, kGroupEnd - 4}) {
    s_.copy.reset();
    d_.copy.reset();
    Fill(s_, Integers("m#!~#v", first, 5));
    EXPECT_EQ(Merge({}).outcome, Outcome::kRefused);
    EXPECT_EQ(d_.copy, nullptr);
    EXPECT_EQ(Upload().outcome, Outcome::kRefused);
    EXPECT_TRUE(d_.copy->files.empty());
  }
}

TEST_F(FileCopiesTest, ASingleCopyIsCheckedButProvesNothing) {
  const auto check = [&](const MergeOptions& options) {
    return copies_->Merge({shard_, "s", "s"}, options, progress_, {}).outcome;
  };
  Fill(s_, Integers("m#!~#v", 0, 5));
  EXPECT_EQ(check({.mode = Mode::kCompare}), Outcome::kDone);
  EXPECT_EQ(check({.mode = Mode::kCompare, .is_proof = true}), Outcome::kRefused);
  Fill(s_, Integers("m#!~#v", kGroupEnd, 1));
  EXPECT_EQ(check({.mode = Mode::kCompare}), Outcome::kRefused);
}

TEST_F(FileCopiesTest, AMergeCreatesOnlyAShardThatTheSourceStillHas) {
  EXPECT_EQ(Merge({}).outcome, Outcome::kSourceUnlisted);
  EXPECT_EQ(Upload().outcome, Outcome::kSourceUnlisted);
  Fill(s_, Integers("m#!~#v", 0, 5));
  s_.on_stream = [&, streams = 0]() mutable {
    if (++streams == 2) s_.copy.reset();
    return std::string::npos;
  };
  EXPECT_EQ(Merge({}).outcome, Outcome::kRetry);
  EXPECT_EQ(d_.copy, nullptr);

  Fill(s_, Integers("m#!~#v", 0, 5));
  EXPECT_FALSE(Merge({.mode = Mode::kCompare}).has_created);
  EXPECT_TRUE(Merge({}).has_created);
  Fill(s_, Integers("m#!~#v", 5, 5));
  d_.on_write = [&] { d_.copy.reset(); };
  EXPECT_FALSE(Merge({}).has_created);
  EXPECT_EQ(d_.copy, nullptr);
}

TEST_F(FileCopiesTest, ValuesDeletedDuringAMergeStayDeleted) {
  Fill(s_, Integers("m#!~#v", 0, 10));
  Fill(d_, Integers("m#!~#v", 0, 8));
  d_.on_stream = [&, streams = 0]() mutable {
    if (++streams == 2) {
      s_.copy->Delete("m#!~#v", {0, 8});
      d_.copy->Delete("m#!~#v", {0, 8});
    }
    return std::string::npos;
  };
  EXPECT_EQ(Merge({}).written, 1U);
  EXPECT_EQ(d_.copy->Values(), Integers("m#!~#v", 9, 1));
}

TEST_F(FileCopiesTest, ANewLeaderRestoresAValueThatAMergeOverwrote) {
  const ModelValues older = Integers("m#!~#v", 0, 200, 1);
  const ModelValues newer = Integers("m#!~#v", 0, 200, 2);
  Fill(s_, older);
  Fill(s_, newer);
  Fill(d_, newer);
  Fill(d_, older);
  Restart(TinyLimits());
  EXPECT_EQ(Merge({.mode = Mode::kSourceWins}).written, 200U);
  EXPECT_EQ(d_.copy->Values(), newer);
}

TEST_F(FileCopiesTest, AnUploadCarriesNoDeletedPoint) {
  Fill(s_, Integers("m#!~#v", 0, 10));
  Fill(s_, Integers("m#!~#w", 0, 10)).Delete("m#!~#w", {0, 3});
  EXPECT_EQ(Upload().outcome, Outcome::kTombstones);
  EXPECT_TRUE(d_.copy->Values().empty());
  ASSERT_TRUE(copies_->Remove("d", shard_.id, {}));
  ASSERT_EQ(Upload({.omits_tombstoned = true}).outcome, Outcome::kDone);
  EXPECT_EQ(Merge({.mode = Mode::kSourceWins}).written, 6U);
  EXPECT_EQ(Upload().outcome, Outcome::kRetry);  // It has a copy with files now.
  EXPECT_EQ(d_.copy->Values(), s_.copy->Values());
}

TEST_F(FileCopiesTest, OnlyTombstonesExplainWhatTheSourceHasLost) {
  Fill(s_, Integers("m#!~#v", 0, 10));
  Fill(s_, Integers("m#!~#w", 0, 10));
  ASSERT_EQ(Upload().outcome, Outcome::kDone);
  s_.copy->Delete("m#!~#v", {0, 3});
  s_.after_stream = [&] { s_.copy->Compact(); };
  MergeReport checked = CheckUpload();
  EXPECT_EQ(checked.missing, 4U);
  EXPECT_TRUE(checked.is_explained);
  s_.copy->files.clear();
  checked = CheckUpload();
  EXPECT_EQ(checked.missing, 20U);
  EXPECT_FALSE(checked.is_explained);
}

TEST_F(FileCopiesTest, ATailWritesEachNewFlushOnce) {
  Fill(s_, Integers("m#!~#v", 0, 10));
  ASSERT_EQ(Upload().outcome, Outcome::kDone);
  Fill(s_, Integers("m#!~#v", 5, 10, 2)).Write(Integers("m#!~#v", 10, 10, 3));
  EXPECT_EQ(Merge({.mode = Mode::kTail}).written, 20U);
  EXPECT_TRUE(Merge({.mode = Mode::kTail}).IsSettled());
  EXPECT_EQ(d_.copy->Values(), s_.copy->Values());
}

TEST_F(FileCopiesTest, ASeparatorIsCopiedOnlyAsPartOfAFieldName) {
  Fill(s_, Integers("m,t=a#!~#b#!~#v", 0, 5));
  EXPECT_EQ(Upload().outcome, Outcome::kRefused);
  EXPECT_EQ(Merge({}).outcome, Outcome::kRefused);
  EXPECT_TRUE(d_.copy->Values().empty());
  s_.field_type = dn::MapTypeAnswer::kInteger;
  EXPECT_EQ(Merge({}).written, 5U);
  EXPECT_EQ(d_.copy->Values(), s_.copy->Values());
}

TEST_F(FileCopiesTest, PointsThatANodeCannotParseAreNeverSent) {
  d_.on_write = [] { ADD_FAILURE(); };
  const std::string infinity = std::to_string(0x7FF0'0000'0000'0000ULL);
  for (const ModelValues& values :
       {Integers("m#!~#", 0, 1), Integers("m#!~#v\\", 0, 1), Integers("m#!~#time", 0, 1),
        Integers("m", 0, 1), Integers("#!~#v", 0, 1), Integers("m,t#!~#v", 0, 1),
        Integers("m,t=#!~#v", 0, 1), ModelValues{{{"m#!~#v", kFloat, 0}, infinity}}}) {
    s_.copy.reset();
    Fill(s_, values);
    EXPECT_EQ(Merge({}).outcome, Outcome::kRefused) << std::get<0>(values.begin()->first);
  }
}

TEST_F(FileCopiesTest, RejectedWritesHaveTheirOwnOutcomes) {
  Fill(s_, Integers("m#!~#v", 0, 5));
  EXPECT_EQ(Merge({.missing_max = 4}).outcome, Outcome::kNeedsUpload);
  d_.write_error = "partial write: max-values-per-tag limit exceeded";
  EXPECT_EQ(Merge({.missing_max = 5}).outcome, Outcome::kNeedsUpload);
  d_.write_error = "partial write: field type conflict";
  EXPECT_EQ(Merge({}).outcome, Outcome::kRefused);
  d_.write_error = "engine: error writing WAL entry: write _00001.wal: no space left on device";
  EXPECT_EQ(Merge({}).outcome, Outcome::kNoSpace);
  d_.write_error = "engine: cache-max-memory-size exceeded";
  EXPECT_EQ(Merge({}).outcome, Outcome::kRetry);
}

TEST_F(FileCopiesTest, AnUploadThatIsNotReopenedFails) {
  Fill(s_, Integers("m#!~#v", 0, 5));
  d_.is_full = true;
  EXPECT_EQ(Upload().outcome, Outcome::kNotAccepted) << "it can still store bytes";
  d_.copy = nullptr;
  d_.has_space = false;
  EXPECT_EQ(Upload().outcome, Outcome::kNoSpace);
}

TEST_F(FileCopiesTest, AnUploadIsCutWhenItStallsTheNodesWrites) {
  Tuning tuning;
  tuning.upload_guard.probe_interval = std::chrono::milliseconds(1);
  Restart(tuning, {.read_bytes_per_second = 100});
  Fill(s_, Integers("m#!~#v", 0, 2000));
  d_.is_locked = true;
  const UploadReport cut = Upload();
  EXPECT_EQ(cut.outcome, Outcome::kCut);
  EXPECT_THAT(cut.reason, HasSubstr("stopped accepting writes"));
}

TEST_F(FileCopiesTest, UpcomingShardsAreCreatedOnce) {
  Fill(s_, Integers("m#!~#v", 0, 5));
  for (int i = 0; i < 2; ++i) {
    d_.copy.reset();
    EXPECT_EQ(Upload({.upcoming = {shard_, {ShardId(8), "db", "rp"}}}).outcome, Outcome::kDone);
  }
  EXPECT_EQ(d_.creations[8], 1);
}

TEST_F(FileCopiesTest, AStopEndsEveryCall) {
  Fill(s_, Integers("m#!~#v", 0, 5));
  s_.after_stream = [&] { stop_.request_stop(); };
  EXPECT_EQ(Merge({}).outcome, Outcome::kStopped);
  EXPECT_EQ(Upload().outcome, Outcome::kStopped);
}

TEST(MemoryBudget, KeepsAShareForEachNeedAndReclaimsIdleMemory) {
  MemoryBudget::Charge idle;
  MemoryBudget::Charge busy;
  bool has_idle = true;
  MemoryBudget budget(800, [&] {
    idle.Release();
    return std::exchange(has_idle, false);
  });
  EXPECT_TRUE(budget.Add(idle, 300, Need::kWholeFile));
  EXPECT_FALSE(budget.Add(busy, 1, Need::kWholeFile));
  EXPECT_TRUE(budget.Add(busy, 500, Need::kIndex));
  EXPECT_EQ(budget.used(), 500U);
  EXPECT_FALSE(budget.Add(busy, 1, Need::kIndex));
  EXPECT_TRUE(budget.Add(busy, 300, Need::kEssential));
  EXPECT_FALSE(budget.Add(busy, 1, Need::kEssential));
  busy.Release();
  EXPECT_EQ(budget.used(), 0U);
}

}  // namespace
}  // namespace almanac::supervisor::copies
