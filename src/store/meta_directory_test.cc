// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/meta_directory.h"

#include <sys/stat.h>
#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/os/posix_file_system.h"
#include "consensus/state_files.h"
#include "testing/faulty_file_system.h"
#include "testing/temporary_directory.h"

namespace almanac::store {
namespace {

using ::testing::ElementsAre;
using testing::Fault;
using testing::FaultyFileSystem;
using ::testing::HasSubstr;
using testing::Loss;

constexpr const char* kPath = "/var/lib/meta";
constexpr const char* kLog = "/var/lib/meta/raft/log";
constexpr const char* kSnapshots = "/var/lib/meta/raft/snapshots";

/// A segment, a snapshot, and a temporary of each.
void PutRaftFilesInto(FaultyFileSystem& files) {
  ASSERT_TRUE(files.MakeDirectory(kLog));
  ASSERT_TRUE(files.MakeDirectory(kSnapshots));
  const consensus::SnapshotPosition at{LogIndex(4), Term(1)};
  for (const std::string& name :
       {consensus::LogSegmentName(1), consensus::LogSegmentTemporaryName(2)}) {
    files.SetContents(JoinPath(kLog, name), "log");
  }
  for (const std::string& name :
       {consensus::SnapshotName(at), consensus::SnapshotTemporaryName(at, 3)}) {
    files.SetContents(JoinPath(kSnapshots, name), "snapshot");
  }
}

class MetaDirectoryTest : public ::testing::Test {
 protected:
  Error Refused() {
    auto opened = MetaDirectory::Open(files_, kPath);
    EXPECT_FALSE(opened);
    return opened ? Error{} : opened.error();
  }
  std::unique_ptr<MetaDirectory> MustOpen() {
    auto opened = MetaDirectory::Open(files_, kPath);
    EXPECT_TRUE(opened) << opened.error().message;
    return std::move(opened.value());
  }
  std::vector<std::string> Names(const std::string& directory) {
    std::vector<std::string> out;
    const auto listed = files_.List(directory);
    for (const auto& entry : listed.value()) out.push_back(entry.name);
    return out;
  }
  void PutRaftFiles() { PutRaftFilesInto(files_); }

  FaultyFileSystem files_;
};

TEST_F(MetaDirectoryTest, MakesWhatIsMissingAndOpensItAgain) {
  MustOpen();
  EXPECT_THAT(Names(kPath), ElementsAre("almanac.lock", "almanac.meta", "raft"));
  files_.SetContents("/var/lib/meta/notes.txt", "an operator's");
  const auto again = MustOpen();
  EXPECT_EQ(again->path(), kPath);
  EXPECT_EQ(again->raft_path(), "/var/lib/meta/raft");
}

// /var/lib is one on some machines. Only a real file system has links that lead somewhere.
TEST(MetaDirectoryOnDisk, WhatIsAboveItMayBeALink) {
  const testing::TemporaryDirectory directory;
  ASSERT_EQ(::mkdir((directory.path() + "/real").c_str(), 0700), 0);
  const std::string link = directory.path() + "/link";
  ASSERT_EQ(::symlink("real", link.c_str()), 0);
  PosixFileSystem files;
  const auto opened = MetaDirectory::Open(files, link + "/meta");
  ASSERT_TRUE(opened) << opened.error().message;
}

TEST(MetaDirectoryOnDisk, ALinkIsResolvedOnce) {
  const testing::TemporaryDirectory directory;
  const std::string link = directory.path() + "/link";
  ASSERT_EQ(::symlink("real", link.c_str()), 0);
  PosixFileSystem files;
  EXPECT_THAT(MetaDirectory::Open(files, link).error().message, HasSubstr("cannot follow"));
  ASSERT_EQ(::mkdir((directory.path() + "/real").c_str(), 0700), 0);
  const auto opened = MetaDirectory::Open(files, link + "/");
  ASSERT_TRUE(opened) << opened.error().message;
  ASSERT_TRUE(files.RemoveFile(link));
  EXPECT_TRUE((*opened)->path().ends_with("/real"));
  EXPECT_FALSE((*opened)->IsGone());
}

TEST_F(MetaDirectoryTest, AdoptsAnEmptyMountPoint) {
  ASSERT_TRUE(files_.MakeDirectory(kPath));
  ASSERT_TRUE(files_.MakeDirectory(std::string(kPath) + "/lost+found"));
  ASSERT_TRUE(files_.MakeDirectory(std::string(kPath) + "/.snapshot"));
  files_.SetContents(std::string(kPath) + "/client.json", "{}");
  MustOpen();
}

TEST_F(MetaDirectoryTest, RefusesForeignContentAndNamesIt) {
  ASSERT_TRUE(files_.MakeDirectory(kPath));
  files_.SetContents(std::string(kPath) + "/photo.jpg", "x");
  EXPECT_EQ(Refused().code, ErrorCode::kPrecondition);
  EXPECT_THAT(Refused().message, HasSubstr("/var/lib/meta/photo.jpg"));
  EXPECT_THAT(Names(kPath), ElementsAre("photo.jpg")) << "a refused directory is left as it is";
}

TEST_F(MetaDirectoryTest, RefusesTheStateOfAnotherServer) {
  ASSERT_TRUE(files_.MakeDirectory(kPath));
  files_.SetContents(std::string(kPath) + "/raft.db", "bolt");
  EXPECT_THAT(Refused().message, HasSubstr("state of another metadata server"));
}

TEST_F(MetaDirectoryTest, RefusesLinksAndFiles) {
  files_.PutObstacle(kPath, FileKind::kLink);
  EXPECT_THAT(Refused().message, HasSubstr("symbolic link"));
  files_.PutObstacle(kPath, FileKind::kOther);
  EXPECT_THAT(Refused().message, HasSubstr("not a directory"));
  EXPECT_FALSE(MetaDirectory::Open(files_, ""));
  EXPECT_FALSE(MetaDirectory::Open(files_, "/"));
  EXPECT_FALSE(MetaDirectory::Open(files_, "///"));
}

TEST_F(MetaDirectoryTest, RefusesALinkInPlaceOfTheRaftDirectory) {
  ASSERT_TRUE(files_.MakeDirectory(kPath));
  MustOpen();
  FaultyFileSystem other;
  ASSERT_TRUE(other.MakeDirectory(kPath));
  other.SetContents(JoinPath(kPath, "almanac.meta"),
                    files_.Contents(JoinPath(kPath, "almanac.meta")));
  other.PutObstacle(JoinPath(kPath, "raft"), FileKind::kLink);
  EXPECT_FALSE(MetaDirectory::Open(other, kPath));
}

TEST_F(MetaDirectoryTest, RefusesAMarkerOfAnotherVersionOrKind) {
  MustOpen();
  const std::string marker = JoinPath(kPath, "almanac.meta");
  std::string text = files_.Contents(marker);
  files_.SetContents(marker, "something else");
  EXPECT_EQ(Refused().code, ErrorCode::kPrecondition);
  EXPECT_THAT(Refused().message, HasSubstr("copy almanac.meta from another server"));
  text.replace(text.find("format 1"), 8, "format 2");
  files_.SetContents(marker, text);
  EXPECT_THAT(Refused().message, HasSubstr("format 2"));
}

TEST_F(MetaDirectoryTest, AMarkerThatIsGoneIsPutBackFromAnotherServer) {
  MustOpen();
  PutRaftFiles();
  const std::string marker = JoinPath(kPath, "almanac.meta");
  const std::string text = files_.Contents(marker);
  ASSERT_TRUE(files_.RemoveFile(marker));
  EXPECT_THAT(Refused().message, HasSubstr("copy almanac.meta from another server"));
  files_.SetContents(marker, text);
  MustOpen();
}

TEST_F(MetaDirectoryTest, BelongsToOneInstanceAtATime) {
  auto first = MustOpen();
  EXPECT_EQ(Refused().code, ErrorCode::kUnavailable);
  EXPECT_THAT(Refused().message, HasSubstr("process"));
  first.reset();
  MustOpen();
}

TEST_F(MetaDirectoryTest, AFullDiskKeepsNobodyFromOpening) {
  MustOpen();
  files_.SetFull(true);
  MustOpen();
}

TEST_F(MetaDirectoryTest, OnlyAMemberNeedsItsRaftState) {
  const auto directory = MustOpen();
  NodeIdentity identity;
  identity.raft_id = RaftId(4);
  for (const NodeState state : {NodeState::kNew, NodeState::kJoining, NodeState::kRemoved}) {
    identity.state = state;
    EXPECT_TRUE(directory->CheckStart(identity));
  }
  identity.state = NodeState::kMember;
  const Status refused = directory->CheckStart(identity);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kPrecondition);
  EXPECT_THAT(refused.error().message, HasSubstr("raft id 4"));
  EXPECT_THAT(refused.error().message, HasSubstr("influxd-ctl remove-meta -force"));
  EXPECT_THAT(refused.error().message, HasSubstr("influxd-ctl add-meta"));

  PutRaftFiles();
  EXPECT_TRUE(directory->CheckStart(identity));
  ASSERT_TRUE(files_.RemoveFile(JoinPath(kLog, consensus::LogSegmentName(1))));
  EXPECT_THAT(directory->CheckStart(identity).error().message, HasSubstr("no log"));
  files_.SetContents(JoinPath(kLog, consensus::LogSegmentName(1)), "log");
  ASSERT_TRUE(
      files_.RemoveFile(JoinPath(kSnapshots, consensus::SnapshotName({LogIndex(4), Term(1)}))));
  EXPECT_THAT(directory->CheckStart(identity).error().message, HasSubstr("no snapshot"));
}

TEST_F(MetaDirectoryTest, AWipeDeletesRaftStateAndNothingElse) {
  auto directory = MustOpen();
  PutRaftFiles();
  ASSERT_TRUE(NodeFile(files_, kPath).Save({}));
  files_.SetContents(JoinPath(kLog, "log-1.seg"), "not one of our names");
  files_.SetContents(JoinPath(kPath, consensus::LogSegmentName(1)), "not in our place");
  ASSERT_FALSE(Names(kSnapshots).empty());
  ASSERT_TRUE(directory->WipeRaftState());
  files_.Reboot(Loss::kAll);
  EXPECT_THAT(Names(kLog), ElementsAre("log-1.seg"));
  EXPECT_TRUE(Names(kSnapshots).empty());
  EXPECT_THAT(Names(kPath),
              ElementsAre("almanac.lock", "almanac.meta", consensus::LogSegmentName(1), "node.json",
                          "node.json.sum", "raft"));
}

TEST_F(MetaDirectoryTest, AWipeDeletesALinkItselfAndRefusesALinkedDirectory) {
  auto directory = MustOpen();
  PutRaftFiles();
  files_.PutObstacle(JoinPath(kLog, consensus::LogSegmentName(7)), FileKind::kLink);
  ASSERT_TRUE(directory->WipeRaftState());
  EXPECT_TRUE(Names(kLog).empty());

  FaultyFileSystem other;
  auto linked = MetaDirectory::Open(other, kPath).value();
  other.PutObstacle(kLog, FileKind::kLink);
  EXPECT_FALSE(linked->WipeRaftState());
}

TEST(MetaDirectoryPower, OpeningAndWipingCanBeCutAnywhereAndDoneAgain) {
  const auto live = [](FaultyFileSystem& files) {
    auto directory = MetaDirectory::Open(files, kPath);
    if (!directory) return;
    static_cast<void>((*directory)->WipeRaftState());
  };
  for (const Fault fault : {Fault::kPowerCut, Fault::kBroken, Fault::kDiskFull}) {
    for (std::uint64_t n = 1;; ++n) {
      FaultyFileSystem files(n);
      files.FailAt(n, fault);
      live(files);
      const bool happened = files.fault_happened();
      files.Reboot(n % 2 == 0 ? Loss::kAll : Loss::kTorn);
      auto again = MetaDirectory::Open(files, kPath);
      ASSERT_TRUE(again) << again.error().message << ", operation " << n;
      ASSERT_TRUE((*again)->WipeRaftState());
      if (!happened) break;
    }
  }
}

// An operator copies a backup of the whole directory over what a wipe that was cut off has left.
TEST_F(MetaDirectoryTest, AMembersFilesThatWerePutBackAreNotWiped) {
  ASSERT_TRUE(MetaDirectory::Open(files_, kPath));
  PutRaftFiles();
  const std::string segment = JoinPath(kLog, consensus::LogSegmentName(1));
  files_.SetContents(segment + ".wipe", "of the member that was");
  NodeIdentity identity;
  identity.state = NodeState::kMember;
  identity.raft_id = RaftId(1);
  ASSERT_TRUE(NodeFile(files_, kPath).Save(identity));
  ASSERT_TRUE(MetaDirectory::Open(files_, kPath));
  EXPECT_EQ(files_.Stat(segment)->kind, FileKind::kFile);
  EXPECT_EQ(files_.Stat(segment + ".wipe")->kind, FileKind::kNone);
}

/// `first` and `second`: operations of the wipe, and of the next opening. Whether both were cut;
/// `loss` comes between them.
bool CutTwice(std::uint64_t first, std::uint64_t second, Loss loss) {
  FaultyFileSystem files(1000 * first + second);
  auto directory = MetaDirectory::Open(files, kPath).value();
  PutRaftFilesInto(files);
  files.FailAt(files.operations() + first, Fault::kPowerCut);
  static_cast<void>(directory->WipeRaftState());
  const bool was_wipe_cut = files.fault_happened();
  directory.reset();
  files.Reboot(loss);
  files.FailAt(files.operations() + second, Fault::kPowerCut);
  static_cast<void>(MetaDirectory::Open(files, kPath));
  const bool was_opening_cut = files.fault_happened();
  files.Reboot(Loss::kTorn);
  EXPECT_TRUE(MetaDirectory::Open(files, kPath));
  const std::size_t left = files.List(kLog)->size() + files.List(kSnapshots)->size();
  EXPECT_TRUE(left == 0 || left == 4) << left << " left, cut at " << first << " and " << second;
  return was_wipe_cut && was_opening_cut;
}

// An import or a join that is tried again wipes what the first attempt left.
TEST(MetaDirectoryPower, AWipeThatIsCutTwiceDeletesEverythingOrNothing) {
  for (const Loss loss : {Loss::kNothing, Loss::kTorn}) {
    std::uint64_t first = 1;
    for (; CutTwice(first, 1, loss); ++first) {
      std::uint64_t second = 2;
      while (CutTwice(first, second, loss)) ++second;
    }
    EXPECT_GT(first, 10U);
  }
}

}  // namespace
}  // namespace almanac::store
