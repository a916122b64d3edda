// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Rot in the files of a log: every bit, every length, every sector. Found, or without effect; never
// a loss that nobody hears of.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "consensus/state_files.h"
#include "testing/kits/log_test_kit.h"
#include "testing/slowness.h"

namespace almanac::consensus::raft {
namespace {

using testing::FaultyFileSystem;
using ::testing::HasSubstr;

class LogDamageTest : public ::testing::Test {
 protected:
  /// Two closed segments and the newest, which ends in a write of several sectors, some of them
  /// zero by nature.
  LogDamageTest() {
    EXPECT_TRUE(files_.MakeDirectory(kLogDirectory));
    auto opened = OpenLog(files_, {}, kSegment).value();
    const auto write = [&](WriteStep step) { EXPECT_TRUE(RunStep(*opened.log, step)); };
    write({{}, MakeHardState(1, 1, 0)});
    write({{MakeEntry(1, 1, std::string(1700, 'a'))}, {}});
    write({{MakeEntry(2, 1, std::string(1400, 'b'))}, MakeHardState(1, 1, 1)});
    write({{MakeEntry(3, 1, std::string(300, 'c')), MakeEntry(4, 1, "d")}, {}});
    write({{MakeEntry(5, 1, std::string(2000, 'e'))}, MakeHardState(1, 1, 4)});
    write({{MakeEntry(6, 1, std::string(1700, 'f'))}, {}});
    write({{}, MakeHardState(1, 1, 5), false});
    write({{MakeEntry(7, 1, std::string(60, 'g') + std::string(1200, '\0') + "h")}, {}});
    content_ = ContentOf(OpenLog(files_, {}, kSegment).value().recovered);
    EXPECT_EQ(content_.entries.size(), 7U);
    for (const std::string& name : NamesIn(files_, kLogDirectory)) {
      paths_.push_back(JoinPath(kLogDirectory, name));
    }
    EXPECT_EQ(paths_.size(), 3U);
  }

  /// What a start makes of the files: true if it says that something is wrong, or finds all.
  ::testing::AssertionResult FoundOrHarmless() {
    const auto opened = OpenLog(files_, {}, kSegment);
    if (!opened) {
      const Error& error = opened.error();
      if (error.message.find("influxd-ctl add-meta") == std::string::npos) {
        return ::testing::AssertionFailure() << "nobody is told what to do: " << error.message;
      }
      if (error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kPrecondition) {
        ++refused_;
        return ::testing::AssertionSuccess();
      }
      return ::testing::AssertionFailure() << "wrong kind of error: " << error.message;
    }
    if (ContentOf(opened->recovered) == content_) return ::testing::AssertionSuccess();
    return ::testing::AssertionFailure() << "silently found " << ContentOf(opened->recovered);
  }

  static constexpr std::uint64_t kSegment = 8192;
  FaultyFileSystem files_;
  LogContent content_;
  std::vector<std::string> paths_;
  std::uint64_t refused_ = 0;
};

// A sanitizer looks for what any bit shows: there every fifth does, which is each of a byte in
// turn.
constexpr std::uint64_t kBitStep = kSlownessOfBuild > 1 ? 5 : 1;

TEST_F(LogDamageTest, EveryFlippedBitIsFoundOrHarmless) {
  for (const std::string& path : paths_) {
    const std::string original = files_.Contents(path);
    for (std::uint64_t bit = 0; bit < original.size() * 8; bit += kBitStep) {
      files_.FlipBit(path, bit);
      ASSERT_TRUE(FoundOrHarmless()) << path << " bit " << bit;
      files_.SetContents(path, original);
    }
  }
  EXPECT_GT(refused_, 30000 / kBitStep);
}

TEST_F(LogDamageTest, EveryTruncationIsFound) {
  for (const std::string& path : paths_) {
    const std::string original = files_.Contents(path);
    for (std::size_t size = 0; size < original.size(); ++size) {
      files_.SetContents(path, original.substr(0, size));
      const auto opened = OpenLog(files_, {}, kSegment);
      ASSERT_FALSE(opened) << path << " of " << size << " bytes";
      ASSERT_EQ(opened.error().code, ErrorCode::kCorrupt);
    }
    files_.SetContents(path, original);
  }
}

TEST_F(LogDamageTest, EveryMissingSegmentIsFound) {
  for (const std::string& path : paths_) {
    const std::string original = files_.Contents(path);
    ASSERT_TRUE(files_.RemoveFile(path));
    const auto opened = OpenLog(files_, {}, kSegment);
    ASSERT_FALSE(opened) << path;
    EXPECT_EQ(opened.error().code, ErrorCode::kCorrupt) << opened.error().message;
    EXPECT_THAT(opened.error().message, HasSubstr("missing"));
    files_.SetContents(path, original);
  }
}

TEST_F(LogDamageTest, ASectorLostBelowTheLastWriteIsFound) {
  FaultyFileSystem files;
  ASSERT_TRUE(files.MakeDirectory(kLogDirectory));
  {
    auto opened = OpenLog(files, {}, 65536).value();
    for (std::uint64_t i = 1; i <= 20; ++i) {
      const WriteStep step{{MakeEntry(i, 1, std::string(i * 77, 'x'))}, MakeHardState(1, 1, i - 1)};
      ASSERT_TRUE(RunStep(*opened.log, step));
    }
  }
  const std::string path = JoinPath(kLogDirectory, LogSegmentName(1));
  const std::string original = files.Contents(path);
  const std::size_t last_frame = original.rfind("ALMF");
  for (std::size_t sector = kFirstFrame; sector + kSectorBytes <= last_frame;
       sector += kSectorBytes) {
    std::string damaged = original;
    damaged.replace(sector, kSectorBytes, kSectorBytes, '\0');
    files.SetContents(path, damaged);
    const auto opened = OpenLog(files, {}, 65536);
    ASSERT_FALSE(opened) << "sector at " << sector;
    EXPECT_THAT(opened.error().message, HasSubstr("durable"));
  }
}

TEST_F(LogDamageTest, ASegmentOfAnotherLogIsFound) {
  FaultyFileSystem other;
  ASSERT_TRUE(other.MakeDirectory(kLogDirectory));
  auto opened = SegmentedLog::Open(other, kLogDirectory, {kSegment, 99, {}}, {}, {}).value();
  for (std::uint64_t i = 1; i < 7; ++i) {
    ASSERT_TRUE(RunStep(*opened.log, WriteStep{{MakeEntry(i, 1, std::string(1500, 'o'))}, {}}));
  }
  for (const std::string& path : paths_) {
    const std::string original = files_.Contents(path);
    files_.SetContents(path, other.Contents(path));
    const auto mixed = OpenLog(files_, {}, kSegment);
    ASSERT_FALSE(mixed) << path;
    EXPECT_EQ(mixed.error().code, ErrorCode::kCorrupt);
    files_.SetContents(path, original);
  }
}

TEST_F(LogDamageTest, RandomBytesNeverCrash) {
  SeededRandom random(4);
  for (int round = 0; round < 3000; ++round) {
    const std::string& path = paths_[random.Below(paths_.size())];
    const std::string original = files_.Contents(path);
    std::string damaged = original;
    const std::size_t begin = random.Below(damaged.size());
    const std::size_t size = std::min<std::size_t>(damaged.size() - begin, random.Below(200));
    for (std::size_t i = begin; i < begin + size; ++i) {
      damaged[i] = static_cast<char>(random.Below(256));
    }
    files_.SetContents(path, damaged);
    static_cast<void>(OpenLog(files_, {}, kSegment));
    files_.SetContents(path, original);
  }
}

TEST_F(LogDamageTest, TheMessageNamesFileOffsetAndTheWayBack) {
  files_.FlipBit(paths_.back(), (kFirstFrame + 100) * 8);
  const auto opened = OpenLog(files_, {}, kSegment);
  ASSERT_FALSE(opened);
  EXPECT_THAT(opened.error().message, HasSubstr(paths_.back()));
  EXPECT_THAT(opened.error().message, HasSubstr("offset 4096"));
  EXPECT_THAT(opened.error().message, HasSubstr("influxd-ctl add-meta"));
}

}  // namespace
}  // namespace almanac::consensus::raft
