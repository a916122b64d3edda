// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The log in files: what comes back after a start, segments that come and go, full and bad disks.
#include "consensus/raft/log/segmented_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "consensus/state_files.h"
#include "testing/kits/log_test_kit.h"

namespace almanac::consensus::raft {
namespace {

using ::testing::ElementsAre;
using testing::Fault;
using testing::FaultyFileSystem;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::Loss;

class SegmentedLogTest : public ::testing::Test {
 protected:
  SegmentedLogTest() { EXPECT_TRUE(files_.MakeDirectory(kLogDirectory)); }

  OpenedLog MustOpen(SnapshotStep snapshot = {}) {
    auto opened = OpenLog(files_, snapshot);
    EXPECT_TRUE(opened) << opened.error().message;
    return std::move(opened.value());
  }
  void MustRun(SegmentedLog& log, const Step& step) {
    const Status done = std::visit([&](const auto& s) { return RunStep(log, s); }, step);
    EXPECT_TRUE(done) << done.error().message;
  }
  std::vector<std::string> Names() { return NamesIn(files_, kLogDirectory); }
  static std::string PathOf(std::uint64_t number) {
    return JoinPath(kLogDirectory, LogSegmentName(number));
  }

  FaultyFileSystem files_;
};

TEST_F(SegmentedLogTest, StartsEmptyBehindTheSnapshot) {
  const auto opened = MustOpen({.index = 5, .term = 2});
  EXPECT_EQ(opened.recovered.hard_state, MakeHardState(2, 0, 5));
  EXPECT_THAT(opened.recovered.entries, IsEmpty());
  EXPECT_EQ(opened.log->bytes(), 0U);
}

TEST_F(SegmentedLogTest, ReturnsAWholeLifeAfterAnyNumberOfStarts) {
  ModelLog model;
  SnapshotStep snapshot;
  for (const Step& step : SampleWorkload()) {
    auto opened = MustOpen(snapshot);
    EXPECT_EQ(ContentOf(opened.recovered), model.BehindSnapshot(snapshot));
    if (const auto* taken = std::get_if<SnapshotStep>(&step)) snapshot = *taken;
    MustRun(*opened.log, step);
    model.Apply(step);
  }
  EXPECT_EQ(ContentOf(MustOpen(snapshot).recovered), model.BehindSnapshot(snapshot));
}

TEST_F(SegmentedLogTest, ALaterEntryCutsTheLogThere) {
  auto opened = MustOpen();
  MustRun(*opened.log, WriteStep{{MakeEntry(1, 1, "a"), MakeEntry(2, 1, "b"), MakeEntry(3, 1, "c")},
                                 MakeHardState(1, 1, 1)});
  MustRun(*opened.log, WriteStep{{MakeEntry(2, 2, "B")}, MakeHardState(2, 0, 1)});
  const auto again = MustOpen();
  EXPECT_EQ(
      ContentOf(again.recovered),
      (LogContent{MakeHardState(2, 0, 1), {{LogIndex(1), "1:0:a:"}, {LogIndex(2), "2:0:B:"}}}));
}

TEST_F(SegmentedLogTest, CountsTheBytesOfLiveEntries) {
  auto opened = MustOpen();
  SegmentedLog& log = *opened.log;
  MustRun(log, WriteStep{{MakeEntry(1, 1, "12345"), MakeEntry(2, 1, "123")}, {}});
  EXPECT_EQ(log.bytes(), 25U + 5 + 25 + 3);
  MustRun(log, WriteStep{{MakeEntry(2, 2, "1")}, {}});
  EXPECT_EQ(log.bytes(), 25U + 5 + 25 + 1);
  log.Compact(LogIndex(1));
  EXPECT_EQ(log.bytes(), 25U + 1);
  MustRun(log, ResetStep{9, 2, MakeHardState(2, 0, 9)});
  EXPECT_EQ(log.bytes(), 0U);
}

TEST_F(SegmentedLogTest, CompactionDeletesSegmentsAndKeepsTermAndVote) {
  auto opened = MustOpen();
  MustRun(*opened.log,
          WriteStep{{MakeEntry(1, 4, std::string(3000, 'x'))}, MakeHardState(4, 2, 0)});
  MustRun(*opened.log, WriteStep{{MakeEntry(2, 4, std::string(3000, 'y'))}, {}});
  MustRun(*opened.log, WriteStep{{MakeEntry(3, 4, "z")}, {}});
  EXPECT_THAT(Names(), ElementsAre(LogSegmentName(1), LogSegmentName(2)));
  opened.log->Compact(LogIndex(2));
  EXPECT_THAT(Names(), ElementsAre(LogSegmentName(2)));
  const auto again = MustOpen({.index = 2, .term = 4});
  EXPECT_EQ(ContentOf(again.recovered),
            (LogContent{MakeHardState(4, 2, 2), {{LogIndex(3), "4:0:z:"}}}));
}

/// The log that a received snapshot replaces may itself be what leaves no room for a new one.
TEST_F(SegmentedLogTest, AResetThatMeetsAFullDiskMakesRoomForTheNextTry) {
  auto opened = MustOpen();
  for (std::uint64_t i = 1; i <= 4; ++i) {
    MustRun(*opened.log, WriteStep{{MakeEntry(i, 1, std::string(3000, 'x'))}, {}});
  }
  files_.SetFull(true);
  const ResetStep reset{9, 2, MakeHardState(2, 0, 9)};
  const Status refused = RunStep(*opened.log, reset);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kExhausted);
  EXPECT_THAT(Names(), ElementsAre(LogSegmentName(4)));
  files_.SetFull(false);
  MustRun(*opened.log, reset);
  EXPECT_TRUE(MustOpen({.index = 9, .term = 2}).recovered.entries.empty());
}

/// A received snapshot is on disk, the reset of the log was still waiting for room.
TEST_F(SegmentedLogTest, AStartThatNeedsRoomForALogAnewSaysSo) {
  {
    auto opened = MustOpen();
    MustRun(*opened.log, WriteStep{{MakeEntry(1, 1, "a")}, {}});
  }
  files_.SetFull(true);
  const auto refused = OpenLog(files_, {.index = 9, .term = 2});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kExhausted);
  EXPECT_NE(refused.error().message.find("free disk space"), std::string::npos);
  files_.SetFull(false);
  EXPECT_TRUE(MustOpen({.index = 9, .term = 2}).recovered.entries.empty());
}

TEST_F(SegmentedLogTest, ASegmentThatEscapedDeletionDoesNoHarm) {
  auto opened = MustOpen();
  for (std::uint64_t i = 1; i <= 4; ++i) {
    MustRun(*opened.log, WriteStep{{MakeEntry(i, 1, std::string(3000, 'x'))}, {}});
  }
  ASSERT_THAT(Names(), ElementsAre(LogSegmentName(1), LogSegmentName(2), LogSegmentName(3),
                                   LogSegmentName(4)));
  // Of three deletions that nobody synced, a power cut kept the second.
  ASSERT_TRUE(files_.RemoveFile(PathOf(2)));
  opened = MustOpen({.index = 3, .term = 1});
  EXPECT_EQ(opened.recovered.entries.size(), 1U);
  EXPECT_THAT(Names(), ElementsAre(LogSegmentName(4)));
}

TEST_F(SegmentedLogTest, AReceivedSnapshotReplacesTheLogAlsoIfPowerWentBeforeTheReset) {
  auto opened = MustOpen();
  MustRun(*opened.log,
          WriteStep{{MakeEntry(1, 1, "a"), MakeEntry(2, 1, "b")}, MakeHardState(3, 2, 1)});
  // Behind the end of the log; and inside it, where the log has another term: both replace it.
  for (const SnapshotStep snapshot : {SnapshotStep{2, 2}, SnapshotStep{7, 5}}) {
    const auto again = MustOpen(snapshot);
    EXPECT_THAT(again.recovered.entries, IsEmpty());
    EXPECT_EQ(again.recovered.hard_state.commit, LogIndex(snapshot.index));
  }
  // The term that the snapshot has was seen; a vote of it was not cast here.
  EXPECT_EQ(MustOpen({.index = 7, .term = 5}).recovered.hard_state, MakeHardState(5, 0, 7));
  auto last = MustOpen({.index = 7, .term = 5});
  MustRun(*last.log, WriteStep{{MakeEntry(8, 5, "next")}, {}});
  EXPECT_EQ(MustOpen({.index = 7, .term = 5}).recovered.entries.size(), 1U);
}

TEST_F(SegmentedLogTest, RefusesASnapshotThatContradictsWhatWasCommitted) {
  auto opened = MustOpen();
  MustRun(*opened.log,
          WriteStep{{MakeEntry(1, 1, "a"), MakeEntry(2, 1, "b")}, MakeHardState(1, 1, 2)});
  const auto refused = OpenLog(files_, {.index = 2, .term = 9});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kCorrupt);
}

TEST_F(SegmentedLogTest, RefusesAnOlderSnapshotThanTheLogReachesBackTo) {
  {
    auto opened = MustOpen();
    MustRun(*opened.log, ResetStep{40, 5, MakeHardState(5, 0, 40)});
  }
  const auto refused = OpenLog(files_, {.index = 30, .term = 5});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kCorrupt);
  EXPECT_THAT(refused.error().message, HasSubstr("the log begins after entry 40"));
  EXPECT_THAT(refused.error().message, HasSubstr("add-meta"));
}

TEST_F(SegmentedLogTest, WhatIsReadAtAStartIsDurableFromThenOn) {
  {
    auto opened = MustOpen();
    MustRun(*opened.log, WriteStep{{MakeEntry(1, 1, "written, not synced")}, {}, false});
  }
  files_.Reboot(Loss::kNothing);  // The process was killed; the system still has the bytes.
  const auto found = ContentOf(MustOpen().recovered);
  ASSERT_EQ(found.entries.size(), 1U);
  files_.Reboot(Loss::kAll);
  EXPECT_EQ(ContentOf(MustOpen().recovered), found);
}

TEST_F(SegmentedLogTest, WhatAFailedSyncLeftIsWrittenAnewAtTheNextStart) {
  {
    auto opened = MustOpen();
    files_.FailAt(files_.operations() + 2, Fault::kBroken);
    EXPECT_FALSE(RunStep(*opened.log, WriteStep{{MakeEntry(1, 1, "clean, says the system")}, {}}));
  }
  files_.Reboot(Loss::kNothing);
  const auto found = ContentOf(MustOpen().recovered);
  files_.Reboot(Loss::kAll);
  EXPECT_EQ(ContentOf(MustOpen().recovered), found) << "it was answered for";
}

TEST_F(SegmentedLogTest, NothingCountsAfterAFailedSync) {
  auto opened = MustOpen();
  const WriteStep first{{MakeEntry(1, 1, "acknowledged")}, MakeHardState(1, 1, 0)};
  const WriteStep second{{MakeEntry(2, 1, "lost")}, {}};
  MustRun(*opened.log, first);
  files_.FailAt(files_.operations() + 2, Fault::kBroken);  // The write succeeds, its sync fails.
  EXPECT_FALSE(RunStep(*opened.log, second));
  const auto operations = files_.operations();
  EXPECT_FALSE(RunStep(*opened.log, second)) << "a later sync would succeed, and mean nothing";
  EXPECT_EQ(files_.operations(), operations);
  files_.Reboot(Loss::kAll);
  EXPECT_EQ(MustOpen().recovered.entries.size(), 1U);
}

TEST_F(SegmentedLogTest, AFullDiskThatShowsInASyncIsNoReasonToTryAgain) {
  auto opened = MustOpen();
  files_.FailAt(files_.operations() + 2, Fault::kDiskFull);
  const Status done = RunStep(*opened.log, WriteStep{{MakeEntry(1, 1, "a")}, {}});
  ASSERT_FALSE(done);
  EXPECT_NE(done.error().code, ErrorCode::kExhausted);
}

TEST_F(SegmentedLogTest, AFullDiskLetsTheSegmentGoOnAndTheNextOneWait) {
  auto opened = MustOpen();
  files_.SetFull(true);
  MustRun(*opened.log, WriteStep{{MakeEntry(1, 1, std::string(3000, 'x'))}, {}});
  const WriteStep next{{MakeEntry(2, 1, std::string(3000, 'y'))}, MakeHardState(1, 0, 1)};
  for (int i = 0; i < 3; ++i) {
    const Status done = RunStep(*opened.log, next);
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().code, ErrorCode::kExhausted);
  }
  // A full disk does not keep a member from starting, either.
  files_.Reboot(Loss::kAll);
  opened = MustOpen();
  EXPECT_EQ(opened.recovered.entries.size(), 1U);
  EXPECT_FALSE(RunStep(*opened.log, next));
  files_.SetFull(false);
  MustRun(*opened.log, next);
  EXPECT_EQ(MustOpen().recovered.entries.size(), 2U);
}

TEST_F(SegmentedLogTest, AFailedWriteLeavesNothingBehindAShorterOne) {
  auto opened = MustOpen();
  const WriteStep longer{{MakeEntry(1, 1, std::string(1500, 'x'))}, {}};
  const WriteStep shorter{{MakeEntry(1, 2, "short")}, {}};
  files_.FailAt(files_.operations() + 1, Fault::kDiskFull);
  ASSERT_FALSE(RunStep(*opened.log, longer));
  MustRun(*opened.log, shorter);
  const std::string bytes = files_.Contents(PathOf(1));
  EXPECT_EQ(bytes.find('x'), std::string::npos);
  EXPECT_EQ(MustOpen().recovered.entries.size(), 1U);
}

TEST_F(SegmentedLogTest, TheNextSegmentIsMadeInTheBackground) {
  std::vector<Task> tasks;
  auto opened = OpenLog(files_, {}, 8192, [&](Task task) {
                  tasks.push_back(std::move(task));
                  return true;
                }).value();
  MustRun(*opened.log, WriteStep{{MakeEntry(1, 1, std::string(1000, 'x'))}, {}});
  ASSERT_EQ(tasks.size(), 1U) << "the segment is more than half full";
  MustRun(*opened.log, WriteStep{{MakeEntry(2, 1, "y")}, {}});
  ASSERT_EQ(tasks.size(), 1U);
  tasks[0]();
  EXPECT_THAT(Names(), ElementsAre(LogSegmentName(1), LogSegmentTemporaryName(2)));
  files_.SetFull(true);  // What is made already needs no space.
  MustRun(*opened.log, WriteStep{{MakeEntry(3, 1, std::string(3000, 'z'))}, {}});
  EXPECT_THAT(Names(), ElementsAre(LogSegmentName(1), LogSegmentName(2)));
  EXPECT_EQ(MustOpen().recovered.entries.size(), 3U);
}

/// Runs in the middle of what orders it.
bool AtOnce(const Task& task) {
  task();
  return true;
}

/// Sizes of the next segment until it is whole, with writes of `bytes`.
std::vector<std::uint64_t> SizesOfTheNext(std::size_t bytes) {
  constexpr std::uint64_t kSegmentBytes = 8 << 20;
  FaultyFileSystem files;
  EXPECT_TRUE(files.MakeDirectory(kLogDirectory));
  auto opened = OpenLog(files, {}, kSegmentBytes, AtOnce).value();
  std::vector<std::uint64_t> sizes{0};
  for (std::uint64_t index = 1; NamesIn(files, kLogDirectory).size() <= 2; ++index) {
    const std::string next = JoinPath(kLogDirectory, LogSegmentTemporaryName(2));
    const std::uint64_t size = files.Stat(next).value().size;
    if (size != sizes.back()) sizes.push_back(size);
    if (size == kSegmentBytes) return sizes;
    EXPECT_TRUE(
        RunStep(*opened.log, WriteStep{{MakeEntry(index, 1, std::string(bytes, 'x'))}, {}}));
  }
  ADD_FAILURE() << "it has to be whole before it is needed";
  return sizes;
}

TEST_F(SegmentedLogTest, TheNextSegmentGrowsWithTheLog) {
  EXPECT_GE(SizesOfTheNext(60'000).size(), 30U)
      << "all at once it would keep the disk from the log's writes";
  EXPECT_GE(SizesOfTheNext(600'000).size(), 3U);
}

TEST_F(SegmentedLogTest, AnOldSegmentBecomesTheNextOne) {
  auto opened = OpenLog(files_, {}, 8192, AtOnce).value();
  for (std::uint64_t index = 1; index <= 4; ++index) {
    MustRun(*opened.log, WriteStep{{MakeEntry(index, 1, std::string(3000, 'x'))}, {}});
  }
  ASSERT_THAT(Names(), ElementsAre(LogSegmentName(1), LogSegmentName(2), LogSegmentName(3),
                                   LogSegmentName(4), LogSegmentTemporaryName(5)));
  opened.log->Compact(LogIndex(3));
  EXPECT_THAT(Names(), ElementsAre(LogSegmentTemporaryName(1), LogSegmentName(4),
                                   LogSegmentTemporaryName(5)))
      << "one is kept";
  files_.SetFull(true);  // It needs no space.
  MustRun(*opened.log, WriteStep{{MakeEntry(5, 1, std::string(3000, 'y'))}, {}});
  MustRun(*opened.log, WriteStep{{MakeEntry(6, 1, "z")}, {}});
  EXPECT_THAT(Names(),
              ElementsAre(LogSegmentName(4), LogSegmentName(5), LogSegmentTemporaryName(6)));
  const std::string next = files_.Contents(JoinPath(kLogDirectory, LogSegmentTemporaryName(6)));
  EXPECT_TRUE(next == std::string(8192, '\0')) << "what it held is gone";
  MustRun(*opened.log, WriteStep{{MakeEntry(7, 1, std::string(3000, 'w'))}, {}});
  EXPECT_EQ(MustOpen({.index = 3, .term = 1}).recovered.entries.size(), 4U);
}

TEST_F(SegmentedLogTest, AnOldSegmentHelpsWhereAFullDiskKeptTheNextFromBeingMade) {
  auto opened = OpenLog(files_, {}, 8192, AtOnce).value();
  MustRun(*opened.log, WriteStep{{MakeEntry(1, 1, std::string(3000, 'x'))}, {}});
  MustRun(*opened.log, WriteStep{{MakeEntry(2, 1, "y")}, {}});
  files_.SetFull(true);
  MustRun(*opened.log, WriteStep{{MakeEntry(3, 1, std::string(3000, 'x'))}, {}});
  ASSERT_THAT(Names(), ElementsAre(LogSegmentName(1), LogSegmentName(2)));
  opened.log->Compact(LogIndex(2));
  MustRun(*opened.log, WriteStep{{MakeEntry(4, 1, std::string(3000, 'z'))}, {}});
  EXPECT_EQ(MustOpen({.index = 2, .term = 1}).recovered.entries.size(), 2U);
}

TEST_F(SegmentedLogTest, ATemporaryOfTheLastProcessIsGoneBeforeANewOneHasItsName) {
  {
    auto opened = MustOpen();
  }
  files_.SetContents(JoinPath(kLogDirectory, LogSegmentTemporaryName(2)), "half");
  std::vector<Task> tasks;
  auto opened = OpenLog(files_, {}, 8192, [&](Task task) {
                  tasks.push_back(std::move(task));
                  return true;
                }).value();
  EXPECT_THAT(Names(), ElementsAre(LogSegmentName(1)));
  EXPECT_TRUE(tasks.empty());
}

TEST_F(SegmentedLogTest, WorkThatComesTooLateDoesNothing) {
  std::vector<Task> tasks;
  auto opened = OpenLog(files_, {}, 8192, [&](Task task) {
                  tasks.push_back(std::move(task));
                  return true;
                }).value();
  MustRun(*opened.log, WriteStep{{MakeEntry(1, 1, std::string(3000, 'x'))}, {}});
  MustRun(*opened.log, WriteStep{{MakeEntry(2, 1, std::string(3000, 'y'))}, {}});
  MustRun(*opened.log, WriteStep{{MakeEntry(3, 1, std::string(3000, 'z'))}, {}});
  const std::size_t to_make = tasks.size();
  opened.log->Compact(LogIndex(2));
  ASSERT_GE(to_make, 1U);
  ASSERT_EQ(tasks.size(), to_make + 1) << "one is kept, one to be deleted";
  opened.log.reset();
  // Another log under the same names, as after a wipe.
  for (const std::string& name : Names()) {
    ASSERT_TRUE(files_.RemoveFile(JoinPath(kLogDirectory, name)));
  }
  auto other = MustOpen();
  const auto before = Names();
  for (const Task& task : tasks) task();
  EXPECT_EQ(Names(), before);
}

TEST_F(SegmentedLogTest, AResetDropsWhatIsThereEvenIfItEndsThere) {
  auto opened = MustOpen();
  MustRun(*opened.log, WriteStep{{MakeEntry(1, 1, "a"), MakeEntry(2, 1, "b")}, {}});
  MustRun(*opened.log, ResetStep{2, 1, MakeHardState(1, 0, 2)});
  EXPECT_EQ(opened.log->bytes(), 0U);
  MustRun(*opened.log, ResetStep{2, 4, MakeHardState(4, 0, 2)});
  MustRun(*opened.log, WriteStep{{MakeEntry(3, 4, "c")}, {}});
  const auto again = MustOpen({.index = 2, .term = 4});
  EXPECT_EQ(ContentOf(again.recovered),
            (LogContent{MakeHardState(4, 0, 2), {{LogIndex(3), "4:0:c:"}}}));
}

TEST_F(SegmentedLogTest, AResetToWhereTheLogBeginsNeedsNoNewSegment) {
  auto opened = MustOpen({.index = 1, .term = 1});
  MustRun(*opened.log, ResetStep{1, 1, MakeHardState(2, 3, 1)});
  EXPECT_THAT(Names(), ElementsAre(LogSegmentName(1)));
  EXPECT_EQ(MustOpen({.index = 1, .term = 1}).recovered.hard_state, MakeHardState(2, 3, 1));
}

TEST_F(SegmentedLogTest, RefusesALogThatEndsBeforeItsCommit) {
  auto opened = MustOpen();
  MustRun(*opened.log, WriteStep{{MakeEntry(1, 1, "a")}, MakeHardState(1, 1, 5)});
  const auto refused = OpenLog(files_);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kCorrupt);
  EXPECT_THAT(refused.error().message, HasSubstr("up to 5 were committed"));
}

TEST_F(SegmentedLogTest, RefusesASegmentUnderAnotherName) {
  {
    auto opened = MustOpen();
  }
  files_.SetContents(PathOf(9), files_.Contents(PathOf(1)));
  ASSERT_TRUE(files_.RemoveFile(PathOf(1)));
  const auto refused = OpenLog(files_);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("under another name"));
}

TEST_F(SegmentedLogTest, RefusesWhatANewerProgramWrote) {
  {
    auto opened = MustOpen();
  }
  std::string bytes = files_.Contents(PathOf(1));
  bytes[8] = 2;  // The format, behind the magic.
  files_.SetContents(PathOf(1), bytes);
  const auto refused = OpenLog(files_);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kPrecondition);
  EXPECT_THAT(refused.error().message, HasSubstr("format 2"));
}

}  // namespace
}  // namespace almanac::consensus::raft
