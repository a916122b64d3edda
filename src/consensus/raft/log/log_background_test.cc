// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The log with a real thread that makes and deletes its segments.
#include <gtest/gtest.h>

#include "base/os/posix_file_system.h"
#include "base/os/thread.h"
#include "testing/kits/log_test_kit.h"
#include "testing/temporary_directory.h"

namespace almanac::consensus::raft {
namespace {

TEST(LogBackground, SegmentsComeAndGoWhileItIsWritten) {
  const testing::TemporaryDirectory directory;
  PosixFileSystem files;
  WorkerPool pool("background", 2, 64);
  const auto run = [&pool](Task task) { return pool.Submit(std::move(task)); };
  std::uint64_t last = 0;
  std::uint64_t snapshot = 0;
  for (int start = 0; start < 5; ++start) {
    auto opened = SegmentedLog::Open(files, directory.path(), {16 * 1024, 1, run},
                                     LogIndex(snapshot), Term(snapshot == 0 ? 0 : 1));
    ASSERT_TRUE(opened) << opened.error().message;
    ASSERT_EQ(opened->recovered.entries.size(), last - snapshot);
    for (int i = 0; i < 100; ++i) {
      ++last;
      const WriteStep step{{MakeEntry(last, 1, std::string(last * 13 % 2000, 'x'))},
                           MakeHardState(1, 1, last - 1)};
      ASSERT_TRUE(RunStep(*opened->log, step));
      if (i % 10 == 0) {
        snapshot = last - 1;
        opened->log->Compact(LogIndex(snapshot));
      }
    }
  }
  pool.Stop();
  EXPECT_LT(files.List(directory.path())->size(), 8U);
}

}  // namespace
}  // namespace almanac::consensus::raft
