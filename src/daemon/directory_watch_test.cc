// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/directory_watch.h"

#include <filesystem>

#include <gtest/gtest.h>

#include "base/os/await.h"
#include "base/os/posix_file_system.h"
#include "testing/temporary_directory.h"

namespace almanac::apps {
namespace {

TEST(DirectoryWatch, SeesThatTheDirectoryWasDeletedAndThatItIsBack) {
  const testing::TemporaryDirectory parent;
  const std::string path = parent.path() + "/meta";
  const SystemClock clock;
  PosixFileSystem files;
  const auto directory = store::MetaDirectory::Open(files, path);
  ASSERT_TRUE(directory) << directory.error().message;
  WorkerPool pool("worker", 1, 8);
  DirectoryWatch watch(**directory, pool, clock);
  const auto comes_to = [&](bool is_gone) {
    return PollUntil(clock, clock.Now() + std::chrono::seconds(10), std::chrono::milliseconds(10),
                     [&] {
                       watch.Tick();
                       return watch.is_gone() == is_gone;
                     });
  };
  EXPECT_TRUE(comes_to(false));
  std::filesystem::rename(path, path + ".away");
  EXPECT_TRUE(comes_to(true));
  std::filesystem::rename(path + ".away", path);
  EXPECT_TRUE(comes_to(false));
  // Moved to a larger disk, say: what is there now gets nothing of what is written.
  std::filesystem::rename(path, path + ".away");
  std::filesystem::copy(path + ".away", path, std::filesystem::copy_options::recursive);
  EXPECT_TRUE(comes_to(true));
  pool.Stop();
}

}  // namespace
}  // namespace almanac::apps
