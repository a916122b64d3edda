// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a FileSystem promises, asked of the machine's and of the one in memory; and what only one of
// the two can show.
#include "base/os/file_system.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <csignal>
#include <functional>
#include <memory>

#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/posix_file_system.h"
#include "testing/faulty_file_system.h"
#include "testing/temporary_directory.h"

namespace almanac {
namespace {

using ::testing::ElementsAre;
using testing::Fault;
using testing::FaultyFileSystem;
using ::testing::HasSubstr;
using testing::Loss;
using testing::TemporaryDirectory;

class FileSystemContract : public ::testing::TestWithParam<bool> {
 protected:
  FileSystemContract() {
    if (GetParam()) {
      real_ = std::make_unique<TemporaryDirectory>();
      files_ = std::make_unique<PosixFileSystem>();
      root_ = real_->path();
    } else {
      files_ = std::make_unique<FaultyFileSystem>();
      root_ = "/root";
      EXPECT_TRUE(files_->MakeDirectory(root_));
    }
  }
  [[nodiscard]] std::string Path(std::string_view name) const { return JoinPath(root_, name); }
  std::unique_ptr<File> MustCreate(std::string_view name) {
    auto file = files_->Open(Path(name), OpenMode::kCreate);
    EXPECT_TRUE(file) << file.error().message;
    return std::move(file.value());
  }
  static std::string ReadSome(File& file, std::uint64_t offset, std::size_t size) {
    std::string out(size, '?');
    out.resize(file.ReadAt(offset, out).value());
    return out;
  }

  std::unique_ptr<TemporaryDirectory> real_;
  std::unique_ptr<FileSystem> files_;
  std::string root_;
};

INSTANTIATE_TEST_SUITE_P(Both, FileSystemContract, ::testing::Bool(), [](const auto& which) {
  return which.param ? std::string("Posix") : std::string("InMemory");
});

TEST_P(FileSystemContract, ReadsWhatWasWritten) {
  const auto file = MustCreate("a");
  EXPECT_EQ(file->path(), Path("a"));
  ASSERT_TRUE(file->WriteAt(3, "hello"));
  ASSERT_TRUE(file->Sync());
  EXPECT_EQ(file->Size().value(), 8U);
  EXPECT_EQ(ReadSome(*file, 0, 100), std::string(3, '\0') + "hello");
  EXPECT_EQ(ReadSome(*file, 5, 2), "ll");
  EXPECT_EQ(ReadSome(*file, 8, 10), "");
  EXPECT_EQ(ReadSome(*file, 100, 10), "");
  EXPECT_EQ(ReadFile(*files_, Path("a"), 8).value().size(), 8U);
  EXPECT_EQ(ReadFile(*files_, Path("a"), 7).error().code, ErrorCode::kCorrupt);
}

TEST_P(FileSystemContract, WritesZeroesWhereItIsToldTo) {
  const auto file = MustCreate("a");
  ASSERT_TRUE(file->WriteAt(0, "xyz"));
  ASSERT_TRUE(file->WriteZeroes(2, 3 << 20));
  EXPECT_EQ(file->Size().value(), 3U << 20);
  EXPECT_EQ(ReadSome(*file, 0, 4), std::string("xy\0\0", 4));
  EXPECT_EQ(ReadSome(*file, (3 << 20) - 2, 4), std::string(2, '\0'));
  ASSERT_TRUE(file->WriteZeroes(0, 1));
  EXPECT_EQ(file->Size().value(), 3U << 20);
  EXPECT_EQ(ReadSome(*file, 0, 2), std::string("\0y", 2));
  ASSERT_TRUE(file->Truncate(1));
  EXPECT_EQ(file->Size().value(), 1U);
}

TEST_P(FileSystemContract, ReservesWithoutAChange) {
  const auto file = MustCreate("a");
  ASSERT_TRUE(file->Reserve(0));
  ASSERT_TRUE(file->Reserve(1 << 20));
  EXPECT_EQ(file->Size().value(), 0U);
  ASSERT_TRUE(file->WriteZeroes(0, 4096));
  EXPECT_EQ(file->Size().value(), 4096U);
  ASSERT_TRUE(file->Reserve(10));
  EXPECT_EQ(file->Size().value(), 4096U);
}

TEST_P(FileSystemContract, WritesBlocksThatOthersRead) {
  ASSERT_TRUE(MustCreate("blocks")->WriteZeroes(0, 3 * kBlockBytes));
  const auto file = files_->Open(Path("blocks"), OpenMode::kBlocks);
  ASSERT_TRUE(file) << file.error().message;
  struct alignas(kBlockBytes) Blocks {
    std::array<char, 2 * kBlockBytes> bytes;
  } blocks{};
  blocks.bytes.fill('b');
  const std::string_view two(blocks.bytes.data(), blocks.bytes.size());
  ASSERT_TRUE((*file)->WriteAt(0, two));
  ASSERT_TRUE((*file)->WriteDurably(kBlockBytes, two.substr(0, kBlockBytes)));
  blocks.bytes.fill('c');
  ASSERT_TRUE((*file)->WriteDurably(kBlockBytes, two.substr(0, kBlockBytes)));
  EXPECT_EQ(ReadFile(*files_, Path("blocks"), 3 * kBlockBytes).value(),
            std::string(kBlockBytes, 'b') + std::string(kBlockBytes, 'c') +
                std::string(kBlockBytes, '\0'));
  EXPECT_EQ(files_->Open(Path("nothing"), OpenMode::kBlocks).error().code, ErrorCode::kNotFound);
}

TEST_P(FileSystemContract, SaysWhatIsThereAndWhatIsNot) {
  EXPECT_EQ(files_->Open(Path("a"), OpenMode::kRead).error().code, ErrorCode::kNotFound);
  EXPECT_EQ(files_->Open(Path("a"), OpenMode::kReadWrite).error().code, ErrorCode::kNotFound);
  EXPECT_EQ(files_->RemoveFile(Path("a")).error().code, ErrorCode::kNotFound);
  EXPECT_EQ(files_->Rename(Path("a"), Path("b")).error().code, ErrorCode::kNotFound);
  EXPECT_EQ(files_->List(Path("nowhere")).error().code, ErrorCode::kNotFound);
  EXPECT_EQ(files_->Stat(Path("a"))->kind, FileKind::kNone);
  ASSERT_TRUE(MustCreate("a")->WriteAt(0, "123"));
  EXPECT_EQ(files_->Open(Path("a"), OpenMode::kCreate).error().code, ErrorCode::kExists);
  const FileStatus status = files_->Stat(Path("a")).value();
  EXPECT_EQ(status.kind, FileKind::kFile);
  EXPECT_EQ(status.size, 3U);
  EXPECT_EQ(status.mode, 0600U);
  EXPECT_TRUE(status.owned_by_self);
  EXPECT_THAT(files_->Open(Path("gone"), OpenMode::kRead).error().message, HasSubstr(Path("gone")));
}

TEST_P(FileSystemContract, RenamesListsAndRemoves) {
  ASSERT_TRUE(MustCreate("b")->WriteAt(0, "b"));
  ASSERT_TRUE(MustCreate("a")->WriteAt(0, "a"));
  ASSERT_TRUE(files_->MakeDirectory(Path("d")));
  EXPECT_EQ(files_->MakeDirectory(Path("d")).error().code, ErrorCode::kExists);
  EXPECT_EQ(files_->Stat(Path("d"))->kind, FileKind::kDirectory);
  EXPECT_EQ(files_->Stat(Path("d"))->mode, 0700U);
  EXPECT_THAT(files_->List(root_).value(), ElementsAre(DirectoryEntry{"a", FileKind::kFile},
                                                       DirectoryEntry{"b", FileKind::kFile},
                                                       DirectoryEntry{"d", FileKind::kDirectory}));
  ASSERT_TRUE(files_->Rename(Path("a"), Path("b")));
  ASSERT_TRUE(files_->SyncDirectory(root_));
  EXPECT_EQ(ReadFile(*files_, Path("b"), 10).value(), "a");
  ASSERT_TRUE(files_->RemoveFile(Path("b")));
  EXPECT_THAT(files_->List(root_).value(), ElementsAre(DirectoryEntry{"d", FileKind::kDirectory}));
  EXPECT_FALSE(files_->RemoveFile(Path("d")));
  EXPECT_TRUE(files_->RestrictDirectory(Path("d")));
}

TEST_P(FileSystemContract, AnOpenFileOutlivesItsName) {
  auto file = MustCreate("a");
  ASSERT_TRUE(file->WriteAt(0, "still here"));
  ASSERT_TRUE(files_->RemoveFile(Path("a")));
  EXPECT_EQ(ReadSome(*file, 0, 100), "still here");
}

TEST_P(FileSystemContract, ReplacesAFileWhole) {
  for (const std::string text : {"first", "second, and longer", "3"}) {
    ASSERT_TRUE(ReplaceFile(*files_, root_, "node", text));
    EXPECT_EQ(ReadFile(*files_, Path("node"), 100).value(), text);
  }
  ASSERT_TRUE(MustCreate("node.tmp")->WriteAt(0, "left over"));
  ASSERT_TRUE(ReplaceFile(*files_, root_, "node", "4"));
  EXPECT_EQ(files_->List(root_)->size(), 1U);
}

TEST_P(FileSystemContract, ALockHasOneHolder) {
  auto first = files_->Lock(Path("lock"));
  ASSERT_TRUE(first);
  const auto second = files_->Lock(Path("lock"));
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, ErrorCode::kUnavailable);
  first->reset();
  EXPECT_TRUE(files_->Lock(Path("lock")));
}

class PosixFileSystemTest : public ::testing::Test {
 protected:
  [[nodiscard]] std::string Path(std::string_view name) const {
    return JoinPath(directory_.path(), name);
  }
  TemporaryDirectory directory_;
  PosixFileSystem files_;
};

TEST_F(PosixFileSystemTest, FollowsNoLinks) {
  ASSERT_TRUE(files_.Open(Path("target"), OpenMode::kCreate));
  ASSERT_EQ(::symlink(Path("target").c_str(), Path("link").c_str()), 0);
  ASSERT_EQ(::symlink(directory_.path().c_str(), Path("linked").c_str()), 0);
  for (const OpenMode mode : {OpenMode::kRead, OpenMode::kReadWrite}) {
    const auto opened = files_.Open(Path("link"), mode);
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, ErrorCode::kPrecondition);
    EXPECT_THAT(opened.error().message, HasSubstr("symbolic link"));
  }
  EXPECT_EQ(files_.Open(Path("link"), OpenMode::kCreate).error().code, ErrorCode::kExists);
  EXPECT_FALSE(files_.Lock(Path("link")));
  EXPECT_FALSE(files_.List(Path("linked")));
  EXPECT_FALSE(files_.SyncDirectory(Path("linked")));
  EXPECT_FALSE(files_.RestrictDirectory(Path("linked")));
  EXPECT_EQ(files_.Stat(Path("link"))->kind, FileKind::kLink);
  ASSERT_TRUE(files_.RemoveFile(Path("link")));
  EXPECT_EQ(files_.Stat(Path("target"))->kind, FileKind::kFile);
}

TEST_F(PosixFileSystemTest, WaitsForNoPipe) {
  ASSERT_EQ(::mkfifo(Path("pipe").c_str(), 0600), 0);
  EXPECT_FALSE(files_.Open(Path("pipe"), OpenMode::kReadWrite));
  EXPECT_FALSE(files_.Open(Path("pipe"), OpenMode::kRead));
  EXPECT_EQ(files_.Stat(Path("pipe"))->kind, FileKind::kOther);
}

TEST_F(PosixFileSystemTest, ALimitOnFileSizesIsAFullDisk) {
  auto file = files_.Open(Path("a"), OpenMode::kCreate).value();
  const auto old_handler = std::signal(SIGXFSZ, SIG_IGN);
  rlimit old{};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &old), 0);
  rlimit small = old;
  small.rlim_cur = 4096;
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &small), 0);
  const Status written = file->WriteAt(4090, "more than fits");
  const Status allocated = file->WriteZeroes(0, 8192);
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &old), 0);
  std::signal(SIGXFSZ, old_handler);
  EXPECT_EQ(written.error().code, ErrorCode::kExhausted);
  EXPECT_EQ(allocated.error().code, ErrorCode::kExhausted);
}

TEST_F(PosixFileSystemTest, ALockNamesTheOtherProcessAndEndsWithIt) {
  std::array<int, 2> pipe{};
  ASSERT_EQ(::pipe(pipe.data()), 0);
  const pid_t child = ::fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    const auto lock = files_.Lock(Path("lock"));
    const char answer = lock ? 'y' : 'n';
    if (::write(pipe[1], &answer, 1) == 1) ::pause();
    ::_exit(0);
  }
  char answer = 0;
  ASSERT_EQ(::read(pipe[0], &answer, 1), 1);
  ASSERT_EQ(answer, 'y');
  const auto refused = files_.Lock(Path("lock"));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kUnavailable);
  EXPECT_THAT(refused.error().message, HasSubstr("process " + std::to_string(child)));
  ASSERT_EQ(::kill(child, SIGKILL), 0);
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  EXPECT_TRUE(files_.Lock(Path("lock")));
  ::close(pipe[0]);
  ::close(pipe[1]);
}

// The one in memory is what other tests rely on to be cruel.
class FaultyFileSystemTest : public ::testing::Test {
 protected:
  FaultyFileSystemTest() { EXPECT_TRUE(files_.MakeDirectory("/d")); }
  std::unique_ptr<File> Create(const std::string& path) {
    return std::move(files_.Open(path, OpenMode::kCreate).value());
  }
  FaultyFileSystem files_;
};

TEST_F(FaultyFileSystemTest, ForgetsWhatWasNotSynced) {
  auto file = Create("/d/a");
  ASSERT_TRUE(file->WriteAt(0, "synced"));
  ASSERT_TRUE(file->Sync());
  ASSERT_TRUE(files_.SyncDirectory("/d"));
  ASSERT_TRUE(file->WriteAt(0, "UNSYNCED"));
  ASSERT_TRUE(Create("/d/b")->Sync());  // The data are durable, the name is not.
  files_.Reboot(Loss::kAll);
  EXPECT_EQ(files_.Contents("/d/a"), "synced");
  EXPECT_EQ(files_.List("/d")->size(), 1U);
  EXPECT_FALSE(file->WriteAt(0, "a handle of the time before"));
}

TEST_F(FaultyFileSystemTest, ADurableWriteTakesWhatWasWrittenBeforeAlong) {
  const auto file = Create("/d/a");
  ASSERT_TRUE(files_.SyncDirectory("/d"));
  ASSERT_TRUE(file->WriteAt(0, "before"));
  ASSERT_TRUE(file->WriteDurably(6, " and now"));
  files_.Reboot(Loss::kAll);
  EXPECT_EQ(files_.Contents("/d/a"), "before and now");
}

TEST_F(FaultyFileSystemTest, TearsWritesBySectors) {
  auto file = Create("/d/a");
  ASSERT_TRUE(file->WriteZeroes(0, 64 * 512));
  ASSERT_TRUE(file->Sync());
  ASSERT_TRUE(files_.SyncDirectory("/d"));
  ASSERT_TRUE(file->WriteAt(0, std::string(64 * 512, 'x')));
  files_.Reboot(Loss::kTorn);
  const std::string found = files_.Contents("/d/a");
  std::size_t kept = 0;
  for (std::size_t sector = 0; sector < 64; ++sector) {
    const std::string part = found.substr(sector * 512, 512);
    EXPECT_TRUE(part == std::string(512, 'x') || part == std::string(512, '\0'));
    if (part[0] == 'x') ++kept;
  }
  EXPECT_GT(kept, 5U);
  EXPECT_LT(kept, 59U);
}

TEST_F(FaultyFileSystemTest, AFailedSyncIsNotMadeGoodByALaterOne) {
  auto file = Create("/d/a");
  ASSERT_TRUE(file->WriteZeroes(0, 512));
  ASSERT_TRUE(file->Sync());
  ASSERT_TRUE(files_.SyncDirectory("/d"));
  ASSERT_TRUE(file->WriteAt(0, "lost"));
  files_.FailAt(files_.operations() + 1, Fault::kBroken);
  EXPECT_FALSE(file->Sync());
  EXPECT_TRUE(file->Sync());
  EXPECT_EQ(files_.Contents("/d/a").substr(0, 4), "lost") << "it reads well";
  files_.Reboot(Loss::kAll);
  EXPECT_EQ(files_.Contents("/d/a"), std::string(512, '\0'));
}

TEST_F(FaultyFileSystemTest, KeepsChangesOfNamesInOrder) {
  for (std::uint64_t seed = 0; seed < 50; ++seed) {
    FaultyFileSystem files(seed);
    ASSERT_TRUE(files.MakeDirectory("/d"));
    for (const char* path : {"/d/1", "/d/2", "/d/3"}) {
      ASSERT_TRUE(files.Open(path, OpenMode::kCreate));
    }
    files.Reboot(Loss::kTorn);
    const auto listed = files.List("/d").value();
    for (std::size_t i = 0; i < listed.size(); ++i) {
      EXPECT_EQ(listed[i].name, std::to_string(i + 1)) << "a later name without an earlier one";
    }
  }
}

TEST_F(FaultyFileSystemTest, AFullDiskStillTakesWritesInsideAFile) {
  auto file = Create("/d/a");
  ASSERT_TRUE(file->WriteZeroes(0, 100));
  files_.SetFull(true);
  EXPECT_TRUE(file->WriteAt(0, "inside"));
  EXPECT_EQ(file->WriteAt(98, "across").error().code, ErrorCode::kExhausted);
  EXPECT_EQ(files_.Open("/d/b", OpenMode::kCreate).error().code, ErrorCode::kExhausted);
  files_.SetFull(false);
  EXPECT_TRUE(file->WriteAt(98, "across"));
}

}  // namespace
}  // namespace almanac
