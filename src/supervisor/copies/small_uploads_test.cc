// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The comparisons that follow the upload of a small shard. They need one request for a copy that
// still has the uploaded files, and must notice every change of either copy.
#include <cstdint>

#include <gtest/gtest.h>

#include "testing/kits/file_copies_test_kit.h"

namespace almanac::supervisor::copies {
namespace {

/// The parameter is the number of values in each of the shard's two files.
class SmallUploads : public FileCopiesTest, public ::testing::WithParamInterface<std::int64_t> {
 protected:
  void SetUp() override {
    Fill(s_, Integers("m#!~#v", 0, GetParam()));
    Fill(s_, Integers("m#!~#v", GetParam(), GetParam()));
    ASSERT_EQ(Upload().outcome, Outcome::kDone);
    s_.connections = d_.connections = 0;
  }
  MergeReport Prove() { return Merge({.mode = Mode::kCompare, .is_proof = true}); }
};

TEST_P(SmallUploads, AnUnchangedUploadTakesOneRequestForEachComparison) {
  EXPECT_TRUE(CheckUpload().IsSettled());
  EXPECT_EQ(s_.connections, 1);
  EXPECT_EQ(d_.connections, 1);
  EXPECT_TRUE(Merge({.mode = Mode::kSourceWins, .is_round = true}).IsSettled());
  EXPECT_TRUE(Merge({.mode = Mode::kSourceWins}).IsSettled());
  const MergeReport proof = Prove();
  EXPECT_TRUE(proof.IsSettled() && IsUnchanged(proof));
  EXPECT_EQ(d_.connections, 4);
}

TEST_P(SmallUploads, TheCheckSeesADeleteOnTheDonor) {
  s_.copy->Delete("m#!~#v", {0, 2});
  EXPECT_EQ(CheckUpload().missing, 3U);
}

TEST_P(SmallUploads, TheProofSeesWhatTheUploadHasLost) {
  d_.copy->Delete("m#!~#v", {0, 2});
  EXPECT_EQ(Prove().missing, 3U);
  d_.copy->files.erase({1, 1});
  EXPECT_EQ(Prove().missing, static_cast<std::uint64_t>(GetParam()));
  d_.copy = nullptr;
  EXPECT_EQ(Prove().missing, static_cast<std::uint64_t>(2 * GetParam()));
}

TEST_P(SmallUploads, TheProofSeesAFileThatTheSourceLeavesOut) {
  Fill(s_, Integers("late#!~#v", 0, 1));
  s_.streamed_files_max = 2;
  EXPECT_EQ(Prove().outcome, Outcome::kPartlyRead);
  s_.streamed_files_max = 3;
  EXPECT_EQ(Prove().missing, 1U);
}

TEST_P(SmallUploads, AnUploadThatCannotBeFlushedProvesNothing) {
  d_.is_full = true;
  EXPECT_EQ(Prove().outcome, Outcome::kDestinationUnflushed);
}

TEST_P(SmallUploads, AWriteOfTheTaskEndsTheShortcut) {
  Fill(s_, Integers("late#!~#v", 0, 1));
  ASSERT_EQ(Merge({.mode = Mode::kSourceWins}).written, 1U);
  d_.connections = 0;
  EXPECT_TRUE(CheckUpload().IsSettled());
  EXPECT_EQ(d_.connections, 3);
}

INSTANTIATE_TEST_SUITE_P(Sizes, SmallUploads, ::testing::Values(10, 100));

}  // namespace
}  // namespace almanac::supervisor::copies
