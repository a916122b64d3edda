// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The log on a real disk: killed writers, the next segment made by a real thread, and what a write
// costs beside the bare system calls.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <iostream>

#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/os/posix_file_system.h"
#include "base/os/thread.h"
#include "consensus/state_files.h"
#include "testing/kits/log_test_kit.h"
#include "testing/temporary_directory.h"

namespace almanac::consensus::raft {
namespace {

using testing::TemporaryDirectory;

constexpr std::uint64_t kSmallSegment = 32 * 1024;

/// The data of entry `index`: different sizes, and recognisable.
std::string DataOf(std::uint64_t index) {
  return std::to_string(index) +
         std::string(index * 37 % 1500, static_cast<char>('a' + index % 26));
}

/// Appends for ever, in a process of its own, and tells every index that became durable. `snapshot`
/// stands for a snapshot at that index: the log is cut there.
[[noreturn]] void AppendUntilKilled(const std::string& directory, std::uint64_t snapshot,
                                    int pipe) {
  PosixFileSystem files;
  WorkerPool pool("background", 1, 16);
  auto opened = SegmentedLog::Open(
      files, directory,
      {kSmallSegment, snapshot, [&pool](Task task) { return pool.Submit(std::move(task)); }},
      LogIndex(snapshot), Term(snapshot == 0 ? 0 : 1));
  if (!opened) ::_exit(1);
  std::uint64_t next = snapshot + opened->recovered.entries.size() + 1;
  opened->log->Compact(LogIndex(snapshot));
  for (;; ++next) {
    const WriteStep step{{MakeEntry(next, 1, DataOf(next))}, MakeHardState(1, 1, next - 1)};
    if (!RunStep(*opened->log, step)) ::_exit(2);
    if (::write(pipe, &next, sizeof next) != sizeof next) ::_exit(3);
  }
}

/// Kills a writer once it has acknowledged `count` entries, or more; returns the last one.
std::uint64_t RunAndKill(const std::string& directory, std::uint64_t snapshot,
                         std::uint64_t count) {
  std::array<int, 2> pipe{};
  EXPECT_EQ(::pipe(pipe.data()), 0);
  const pid_t child = ::fork();
  if (child == 0) AppendUntilKilled(directory, snapshot, pipe[1]);
  ::close(pipe[1]);
  std::uint64_t last = 0;
  std::uint64_t seen = 0;
  while (::read(pipe[0], &last, sizeof last) == sizeof last) {
    if (++seen == count) ::kill(child, SIGKILL);
  }
  ::close(pipe[0]);
  int status = 0;
  EXPECT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_TRUE(WIFSIGNALED(status)) << "the writer ended by itself: " << WEXITSTATUS(status);
  return last;
}

TEST(LogOnDisk, KilledWritersLoseNothingThatWasAcknowledged) {
  const TemporaryDirectory directory;
  PosixFileSystem files;
  SeededRandom random(3);
  std::uint64_t snapshot = 0;
  for (int round = 0; round < 25; ++round) {
    const std::uint64_t last = RunAndKill(directory.path(), snapshot, 1 + random.Below(120));
    auto opened = SegmentedLog::Open(files, directory.path(), {kSmallSegment, 1, {}},
                                     LogIndex(snapshot), Term(snapshot == 0 ? 0 : 1));
    ASSERT_TRUE(opened) << opened.error().message;
    const auto& entries = opened->recovered.entries;
    ASSERT_FALSE(entries.empty());
    ASSERT_EQ(entries.front().index, LogIndex(snapshot + 1));
    ASSERT_GE(entries.back().index, LogIndex(last)) << "acknowledged, then lost";
    ASSERT_LE(entries.back().index, LogIndex(last + 1));
    for (const StoredEntry& entry : entries) ASSERT_EQ(entry.data, DataOf(entry.index.value()));
    snapshot = std::max(snapshot, last - random.Below(std::min<std::uint64_t>(last, 40)));
  }
  // Segments behind the snapshot went away on the way.
  EXPECT_LT(files.List(directory.path())->size(), 10U);
}

TEST(LogOnDisk, FilesArePrivate) {
  const TemporaryDirectory directory;
  PosixFileSystem files;
  ASSERT_TRUE(SegmentedLog::Open(files, directory.path(), {kSmallSegment, 1, {}}, {}, {}));
  const auto status = files.Stat(JoinPath(directory.path(), LogSegmentName(1)));
  EXPECT_EQ(status->mode, 0600U);
  EXPECT_EQ(status->size, kSmallSegment);
}

/// Calls per second of `call` over `span`.
template <typename Call>
double RateOf(const Clock& clock, Duration span, Call call) {
  const Instant begin = clock.Now();
  std::uint64_t calls = 0;
  while (clock.Now() < begin + span) {
    call();
    ++calls;
  }
  return static_cast<double>(calls) / std::chrono::duration<double>(clock.Now() - begin).count();
}

TEST(LogOnDisk, AWriteCostsLittleMoreThanTheDisk) {
  const TemporaryDirectory directory;
  PosixFileSystem files;
  const SystemClock clock;
  auto raw = files.Open(JoinPath(directory.path(), "raw"), OpenMode::kCreate).value();
  ASSERT_TRUE(raw->WriteZeroes(0, 32 << 20));
  ASSERT_TRUE(raw->Sync());
  auto opened = SegmentedLog::Open(files, directory.path(), {}, {}, {}).value();

  const std::string bytes(272, 'r');
  std::uint64_t offset = 0;
  const auto append_raw = [&] {
    ASSERT_TRUE(raw->WriteAt(offset, bytes) && raw->Sync());
    offset += bytes.size();
  };
  const std::string data(200, 'd');
  std::uint64_t index = 0;
  const auto append_log = [&] {
    ++index;
    const EntryView entry{LogIndex(index), Term(1), EntryType::kNormal, data, {}};
    opened.log->Write({{&entry, 1}, MakeHardState(1, 1, index - 1), true},
                      [](const Status& done) { ASSERT_TRUE(done); });
  };
  // In turns, so that a busy neighbour hits both; the median round counts. Where the disk takes a
  // write in 50 ms a round holds two or three, and their ratio is chance: then there are more.
  double ratio = 0;
  for (int attempt = 0; attempt < 3 && ratio <= 0.5; ++attempt) {
    std::vector<std::array<double, 3>> rounds;
    for (int i = 0; i < 9; ++i) {
      const double of_raw = RateOf(clock, std::chrono::milliseconds(100), append_raw);
      const double of_log = RateOf(clock, std::chrono::milliseconds(100), append_log);
      rounds.push_back({of_log / of_raw, of_raw, of_log});
    }
    std::ranges::sort(rounds);
    ratio = rounds[rounds.size() / 2][0];
    std::cout << "raw append and fdatasync " << rounds[rounds.size() / 2][1] << "/s, log write "
              << rounds[rounds.size() / 2][2] << "/s, ratio " << ratio << "\n";
  }
  EXPECT_GT(ratio, 0.5);
}

}  // namespace
}  // namespace almanac::consensus::raft
