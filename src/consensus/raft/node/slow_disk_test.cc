// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A member whose disk takes its time, in a group that can't do without it, and in one that can.
//
// Layer: consensus/raft/node (test).
#include <atomic>
#include <chrono>
#include <memory>
#include <utility>

#include "testing/kits/raft_node_test_kit.h"

namespace almanac::consensus::raft {
namespace {

constexpr std::chrono::milliseconds kDurableWrite{20};

class SlowFile final : public File {
 public:
  SlowFile(std::unique_ptr<File> file, std::atomic<int>& writes)
      : file_(std::move(file)), writes_(writes) {}
  [[nodiscard]] const std::string& path() const override { return file_->path(); }
  [[nodiscard]] Result<std::size_t> ReadAt(std::uint64_t offset, std::span<char> out) override {
    return file_->ReadAt(offset, out);
  }
  [[nodiscard]] Status WriteAt(std::uint64_t offset, std::string_view bytes) override {
    return file_->WriteAt(offset, bytes);
  }
  [[nodiscard]] Status Sync() override { return file_->Sync(); }
  [[nodiscard]] Status WriteDurably(std::uint64_t offset, std::string_view bytes) override {
    ++writes_;
    const SystemClock clock;
    (void)PollUntil(clock, clock.Now() + kDurableWrite, kDurableWrite, [] { return false; });
    return file_->WriteDurably(offset, bytes);
  }
  [[nodiscard]] Status Reserve(std::uint64_t size) override { return file_->Reserve(size); }
  [[nodiscard]] Status WriteZeroes(std::uint64_t begin, std::uint64_t end) override {
    return file_->WriteZeroes(begin, end);
  }
  [[nodiscard]] Status Truncate(std::uint64_t size) override { return file_->Truncate(size); }
  [[nodiscard]] Result<std::uint64_t> Size() const override { return file_->Size(); }

 private:
  std::unique_ptr<File> file_;
  std::atomic<int>& writes_;
};

class SlowFiles final : public FileSystem {
 public:
  explicit SlowFiles(FileSystem& files) : files_(files) {}
  /// The slow ones that have begun.
  [[nodiscard]] int writes() const { return writes_; }
  [[nodiscard]] Result<std::unique_ptr<File>> Open(const std::string& path,
                                                   OpenMode mode) override {
    auto file = files_.Open(path, mode);
    if (!file) return file;
    return std::make_unique<SlowFile>(std::move(*file), writes_);
  }
  [[nodiscard]] Status Rename(const std::string& from, const std::string& to) override {
    return files_.Rename(from, to);
  }
  [[nodiscard]] Status RemoveFile(const std::string& path) override {
    return files_.RemoveFile(path);
  }
  [[nodiscard]] Result<std::vector<DirectoryEntry>> List(const std::string& directory) override {
    return files_.List(directory);
  }
  [[nodiscard]] Status MakeDirectory(const std::string& path) override {
    return files_.MakeDirectory(path);
  }
  [[nodiscard]] Status RestrictDirectory(const std::string& path) override {
    return files_.RestrictDirectory(path);
  }
  [[nodiscard]] Status SyncDirectory(const std::string& path) override {
    return files_.SyncDirectory(path);
  }
  [[nodiscard]] Result<FileStatus> Stat(const std::string& path) override {
    return files_.Stat(path);
  }
  [[nodiscard]] Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    return files_.Lock(path);
  }

 private:
  FileSystem& files_;
  std::atomic<int> writes_{0};
};

/// Written one by one, a burst of appends would take it seconds. The leader must hear of it sooner,
/// or it takes the group for gone, steps down, and nobody learns what became of the commands.
TEST_F(RaftNodeTest, ASlowFollowerKeepsItsLeaderThroughABurst) {
  FoundThree();
  SlowFiles slow(files_);
  StopNode(Follower());
  TestNode& follower = Follower();
  StopNode(follower);
  follower.files = &slow;
  StartNode(follower);
  ASSERT_EQ(Propose(*Leader(), "before", 1), 1U);
  TestNode& leads = *Leader();
  const Term term = leads.node->leadership().term;
  constexpr std::size_t kCommands = 150;
  std::atomic<std::size_t> done{0};
  std::atomic<std::size_t> ordered{0};
  for (std::size_t i = 0; i < kCommands; ++i) {
    const LogIndex before = leads.node->status().last_index;
    leads.node->Propose("burst", [&](const Result<Ordered>& outcome) {
      if (outcome) ++ordered;
      ++done;
    });
    // One append for each.
    ASSERT_TRUE(Eventually([&] { return leads.node->status().last_index > before; }));
  }
  EXPECT_TRUE(Eventually([&] { return done == kCommands; }));
  EXPECT_EQ(ordered, kCommands);
  EXPECT_EQ(leads.node->leadership().term, term);
  StopNode(follower);
}

/// With one write for each append it would fall behind by as many as the leader has in flight, and
/// so would those who watch it.
TEST_F(RaftNodeTest, ASlowFollowerWritesWhatHasPiledUpAtOnce) {
  FoundThree();
  SlowFiles slow(files_);
  TestNode& follower = Follower();
  StopNode(follower);
  follower.files = &slow;
  StartNode(follower);
  TestNode& leads = *Leader();
  ASSERT_EQ(Propose(leads, "before", 1), 1U);
  ASSERT_TRUE(AllAgreeOn(1));
  constexpr std::size_t kCommands = 100;
  for (std::size_t i = 0; i < kCommands; ++i) {
    const Status ordered = Ask([&](StatusDone done) {
      leads.node->Propose("one by one", [done = std::move(done)](const Result<Ordered>& outcome) {
        done(outcome ? Status{} : std::unexpected(outcome.error()));
      });
    });
    EXPECT_TRUE(ordered.has_value());
  }
  const int so_far = slow.writes();
  EXPECT_TRUE(AllAgreeOn(1 + kCommands));
  EXPECT_LE(slow.writes() - so_far, 3) << "behind the last command";
  StopNode(follower);
}

}  // namespace
}  // namespace almanac::consensus::raft
