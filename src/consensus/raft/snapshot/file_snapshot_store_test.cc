// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Snapshots in files: what comes back, power cuts and full disks at every operation, every flipped
// bit and every length.
#include "consensus/raft/snapshot/file_snapshot_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/limits.h"
#include "consensus/state_files.h"
#include "testing/faulty_file_system.h"

namespace almanac::consensus::raft {
namespace {

using ::testing::ElementsAre;
using testing::Fault;
using testing::FaultyFileSystem;
using ::testing::HasSubstr;
using testing::Loss;

constexpr const char* kDirectory = "/meta/raft/snapshots";

SnapshotMeta MetaOf(std::uint64_t index) {
  SnapshotMeta meta;
  meta.index = LogIndex(index);
  meta.term = Term(3);
  meta.configuration.voters = {RaftId(1), RaftId(2)};
  meta.configuration.learners = {RaftId(9)};
  meta.configuration.voters_outgoing = {RaftId(1), RaftId(4)};
  meta.configuration.auto_leave = true;
  return meta;
}

/// Different at every index and offset, so that misplaced bytes show.
std::string StateOf(std::uint64_t index, std::size_t size) {
  std::string state(size, '\0');
  for (std::size_t i = 0; i < size; ++i) state[i] = static_cast<char>(i * 7 + i / 251 + index);
  return state;
}

Status Save(SnapshotStore& store, std::uint64_t index, const std::string& state) {
  auto writer = store.Create(MetaOf(index));
  if (!writer) return std::unexpected(writer.error());
  const std::size_t half = state.size() / 2;
  Status status = (*writer)->Append(std::string_view(state).substr(0, half));
  if (status) status = (*writer)->Append(std::string_view(state).substr(half));
  if (status) status = (*writer)->Finish();
  return status;
}

Result<std::string> ReadAll(SnapshotReader& reader) {
  std::string out;
  auto chunk = reader.Next();
  for (; chunk && !chunk->empty(); chunk = reader.Next()) out += *chunk;
  if (!chunk) return std::unexpected(chunk.error());
  return out;
}

class FileSnapshotStoreTest : public ::testing::Test {
 protected:
  FileSnapshotStoreTest() { EXPECT_TRUE(files_.MakeDirectory(kDirectory)); }

  std::unique_ptr<FileSnapshotStore> MustLoad() {
    auto store = FileSnapshotStore::Load(files_, kDirectory);
    EXPECT_TRUE(store) << store.error().message;
    return std::move(store.value());
  }
  std::vector<std::string> Names() {
    std::vector<std::string> out;
    const auto listed = files_.List(kDirectory);
    for (const auto& entry : listed.value()) out.push_back(entry.name);
    return out;
  }
  static std::string NameOf(std::uint64_t index) {
    return SnapshotName({LogIndex(index), Term(3)});
  }
  static std::string PathOf(std::uint64_t index) { return JoinPath(kDirectory, NameOf(index)); }

  FaultyFileSystem files_;
};

TEST_F(FileSnapshotStoreTest, IsEmptyAtFirst) {
  const auto store = MustLoad();
  EXPECT_EQ(store->newest(), std::nullopt);
  EXPECT_EQ(store->newest_bytes(), 0U);
  EXPECT_EQ(store->Open(LogIndex(1), Term(1)).error().code, ErrorCode::kNotFound);
}

TEST_F(FileSnapshotStoreTest, ReturnsWhatWasWrittenAfterAPowerCut) {
  // Around the borders of chunks, too.
  constexpr std::size_t kChunk = limits::kSnapshotChunkBytes;
  std::uint64_t index = 0;
  for (const std::size_t size :
       {std::size_t{0}, std::size_t{1}, kChunk - 1, kChunk, kChunk + 1, 3 * kChunk + 77}) {
    const std::string state = StateOf(++index, size);
    ASSERT_TRUE(Save(*MustLoad(), index, state));
    files_.Reboot(Loss::kAll);
    const auto store = MustLoad();
    EXPECT_EQ(store->newest(), MetaOf(index));
    EXPECT_EQ(store->newest_bytes(), size);
    auto reader = store->Open(LogIndex(index), Term(3)).value();
    EXPECT_EQ(reader->meta(), MetaOf(index));
    EXPECT_EQ(reader->size(), size);
    EXPECT_EQ(ReadAll(*reader).value(), state);
  }
}

TEST_F(FileSnapshotStoreTest, PruneKeepsTheNewestAndNobodyLosesAnOpenReader) {
  auto store = MustLoad();
  for (std::uint64_t i = 1; i <= 4; ++i) ASSERT_TRUE(Save(*store, i, StateOf(i, 1000)));
  auto reader = store->Open(LogIndex(1), Term(3)).value();
  store->Prune(2);
  EXPECT_THAT(Names(), ElementsAre(NameOf(3), NameOf(4)));
  EXPECT_EQ(ReadAll(*reader).value(), StateOf(1, 1000));
}

TEST_F(FileSnapshotStoreTest, AnOlderSnapshotThatComesLateIsNotTheNewest) {
  auto store = MustLoad();
  ASSERT_TRUE(Save(*store, 7, StateOf(7, 10)));
  ASSERT_TRUE(Save(*store, 5, StateOf(5, 20)));
  EXPECT_EQ(store->newest(), MetaOf(7));
  EXPECT_EQ(store->newest_bytes(), 10U);
}

TEST_F(FileSnapshotStoreTest, WhatIsNotFinishedIsNotSeenAndGoesAway) {
  auto store = MustLoad();
  auto first = store->Create(MetaOf(1)).value();
  auto second = store->Create(MetaOf(1)).value();  // The same position, at the same time.
  ASSERT_TRUE(first->Append("half"));
  store->Prune(2);
  EXPECT_EQ(Names().size(), 2U) << "writers own their temporaries";
  EXPECT_EQ(store->newest(), std::nullopt);
  second.reset();
  EXPECT_EQ(Names().size(), 1U);
  files_.Reboot(Loss::kNothing);
  first.reset();  // Too late to remove anything: the machine started again.
  EXPECT_EQ(MustLoad()->newest(), std::nullopt);
  EXPECT_TRUE(Names().empty());
}

TEST_F(FileSnapshotStoreTest, WriterAndReaderOutliveTheStore) {
  auto store = MustLoad();
  ASSERT_TRUE(Save(*store, 1, "one"));
  auto reader = store->Open(LogIndex(1), Term(3)).value();
  auto writer = store->Create(MetaOf(2)).value();
  store.reset();
  EXPECT_EQ(ReadAll(*reader).value(), "one");
  ASSERT_TRUE(writer->Append("two"));
  ASSERT_TRUE(writer->Finish());
  EXPECT_EQ(MustLoad()->newest(), MetaOf(2));
}

TEST_F(FileSnapshotStoreTest, EveryFlippedBitIsFound) {
  ASSERT_TRUE(Save(*MustLoad(), 3, StateOf(3, 700)));
  const std::uint64_t bits = files_.Contents(PathOf(3)).size() * 8;
  for (std::uint64_t bit = 0; bit < bits; ++bit) {
    files_.FlipBit(PathOf(3), bit);
    const auto store = FileSnapshotStore::Load(files_, kDirectory);
    ASSERT_FALSE(store) << "bit " << bit;
    ASSERT_TRUE(store.error().code == ErrorCode::kCorrupt ||
                store.error().code == ErrorCode::kPrecondition);
    ASSERT_THAT(store.error().message, HasSubstr(PathOf(3)));
    ASSERT_THAT(store.error().message, HasSubstr("influxd-ctl add-meta")) << "bit " << bit;
    files_.FlipBit(PathOf(3), bit);
  }
  EXPECT_EQ(MustLoad()->newest(), MetaOf(3));
}

TEST_F(FileSnapshotStoreTest, EveryOtherLengthIsFound) {
  ASSERT_TRUE(Save(*MustLoad(), 3, StateOf(3, 700)));
  const std::string original = files_.Contents(PathOf(3));
  for (std::size_t size = 0; size <= original.size() + 100; ++size) {
    if (size == original.size()) continue;
    std::string bytes = original;
    bytes.resize(size, '\0');
    files_.SetContents(PathOf(3), bytes);
    const auto store = FileSnapshotStore::Load(files_, kDirectory);
    ASSERT_FALSE(store) << size << " bytes";
    ASSERT_THAT(store.error().message, HasSubstr("influxd-ctl add-meta")) << size << " bytes";
  }
}

TEST_F(FileSnapshotStoreTest, ChunksInAnotherOrderAreFound) {
  constexpr std::size_t kChunk = limits::kSnapshotChunkBytes;
  ASSERT_TRUE(Save(*MustLoad(), 3, StateOf(3, 3 * kChunk)));
  std::string bytes = files_.Contents(PathOf(3));
  const std::size_t stride = kChunk + 8;
  const std::size_t first = bytes.size() - 24 - 3 * stride;
  std::string swapped = bytes.substr(0, first) + bytes.substr(first + stride, stride) +
                        bytes.substr(first, stride) + bytes.substr(first + 2 * stride);
  ASSERT_EQ(swapped.size(), bytes.size());
  files_.SetContents(PathOf(3), swapped);
  EXPECT_FALSE(FileSnapshotStore::Load(files_, kDirectory));
  // The last chunk is gone, and the end fits what is left.
  bytes.erase(first + 2 * stride, stride);
  files_.SetContents(PathOf(3), bytes);
  EXPECT_FALSE(FileSnapshotStore::Load(files_, kDirectory));
}

TEST_F(FileSnapshotStoreTest, ADamagedNewestIsNotReplacedByAnOlderOne) {
  auto store = MustLoad();
  ASSERT_TRUE(Save(*store, 1, StateOf(1, 100)));
  ASSERT_TRUE(Save(*store, 2, StateOf(2, 100)));
  files_.FlipBit(PathOf(2), 8 * 150);
  const auto refused = FileSnapshotStore::Load(files_, kDirectory);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kCorrupt);
  EXPECT_THAT(refused.error().message, HasSubstr("influxd-ctl add-meta"));
}

TEST_F(FileSnapshotStoreTest, RotBehindAnOpenStoreIsFoundByTheReader) {
  auto store = MustLoad();
  ASSERT_TRUE(Save(*store, 1, StateOf(1, 1000)));
  auto reader = store->Open(LogIndex(1), Term(3)).value();
  files_.FlipBit(PathOf(1), 8 * 500);
  EXPECT_EQ(ReadAll(*reader).error().code, ErrorCode::kCorrupt);
}

TEST_F(FileSnapshotStoreTest, RefusesWhatANewerProgramWrote) {
  ASSERT_TRUE(Save(*MustLoad(), 1, "state"));
  std::string bytes = files_.Contents(PathOf(1));
  bytes[8] = 2;
  files_.SetContents(PathOf(1), bytes);
  const auto refused = FileSnapshotStore::Load(files_, kDirectory);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kPrecondition);
  EXPECT_THAT(refused.error().message, HasSubstr("format 2"));
}

/// Saves snapshots 1 to 4, keeping two; returns how many were acknowledged.
std::uint64_t SaveAll(FileSystem& files) {
  auto store = FileSnapshotStore::Load(files, kDirectory);
  if (!store) return 0;
  for (std::uint64_t i = 1; i <= 4; ++i) {
    if (!Save(**store, i, StateOf(i, 1500))) return i - 1;
    (*store)->Prune(2);
  }
  return 4;
}

TEST(SnapshotPower, WhatWasAcknowledgedSurvivesAFaultAtEveryOperation) {
  FaultyFileSystem whole;
  ASSERT_TRUE(whole.MakeDirectory(kDirectory));
  ASSERT_EQ(SaveAll(whole), 4U);
  for (const Fault fault : {Fault::kPowerCut, Fault::kDiskFull, Fault::kBroken}) {
    for (std::uint64_t n = 2; n <= whole.operations(); ++n) {
      for (std::uint64_t seed = 0; seed < 12; ++seed) {
        FaultyFileSystem files(seed * 1000 + n);
        ASSERT_TRUE(files.MakeDirectory(kDirectory));
        files.FailAt(n, fault);
        const std::uint64_t saved = SaveAll(files);
        files.Reboot(seed == 0 ? Loss::kAll : seed == 1 ? Loss::kNothing : Loss::kTorn);
        const auto store = FileSnapshotStore::Load(files, kDirectory);
        ASSERT_TRUE(store) << store.error().message << ", operation " << n << ", seed " << seed;
        const auto newest = (*store)->newest();
        const std::uint64_t found = newest ? newest->index.value() : 0;
        ASSERT_GE(found, saved) << "operation " << n << ", seed " << seed;
        if (!newest) continue;
        auto reader = (*store)->Open(newest->index, newest->term).value();
        ASSERT_EQ(ReadAll(*reader).value(), StateOf(found, 1500));
      }
    }
  }
}

}  // namespace
}  // namespace almanac::consensus::raft
