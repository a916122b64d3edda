// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/posix_file_system.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

namespace almanac {
namespace {

constexpr mode_t kFileMode = 0600;
constexpr mode_t kDirectoryMode = 0700;
// O_NONBLOCK: opening a pipe that somebody put in our place must not hang; plain files ignore it.
constexpr int kFlagsAlways = O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;

ErrorCode CodeOf(int number) {
  switch (number) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG:  // A limit on file sizes (RLIMIT_FSIZE) is a full disk to us.
    case EMFILE:
    case ENFILE:
      return ErrorCode::kExhausted;
    case ENOENT:
      return ErrorCode::kNotFound;
    case EEXIST:
      return ErrorCode::kExists;
    case EACCES:
    case EPERM:
    case EROFS:
      return ErrorCode::kDenied;
    case ELOOP:
    case ENOTDIR:
    case EISDIR:
    case ENXIO:
      return ErrorCode::kPrecondition;
    default:
      return ErrorCode::kInternal;
  }
}

std::unexpected<Error> FailWith(int number, std::string_view operation, const std::string& path) {
  std::string message = path + ": " + std::string(operation) + ": ";
  message += number == ELOOP ? "it is a symbolic link" : std::generic_category().message(number);
  return Fail(CodeOf(number), std::move(message));
}

/// A descriptor that closes itself.
class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  [[nodiscard]] int get() const { return fd_; }

 private:
  int fd_;
};

/// What others write waits for no more than this.
constexpr std::size_t kZeroesAtOnce = 512 * 1024;

/// Repeats a system call that a signal interrupted.
template <typename Call>
auto Retry(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR) result = call();
  return result;
}

class PosixFile final : public File {
 public:
  PosixFile(std::string path, Descriptor fd, OpenMode mode)
      : path_(std::move(path)), fd_(std::move(fd)), mode_(mode) {}

  [[nodiscard]] const std::string& path() const override { return path_; }

  [[nodiscard]] Result<std::size_t> ReadAt(std::uint64_t offset, std::span<char> out) override {
    std::size_t done = 0;
    while (done < out.size()) {
      const ssize_t n = Retry([&] {
        return ::pread(fd_.get(), out.data() + done, out.size() - done,
                       static_cast<off_t>(offset + done));
      });
      if (n < 0) return FailWith(errno, "read", path_);
      if (n == 0) break;
      done += static_cast<std::size_t>(n);
    }
    return done;
  }

  [[nodiscard]] Status WriteAt(std::uint64_t offset, std::string_view bytes) override {
    while (!bytes.empty()) {
      const ssize_t n = Retry([&] {
        return ::pwrite(fd_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
      });
      if (n < 0) return FailWith(errno, "write", path_);
      offset += static_cast<std::uint64_t>(n);
      bytes.remove_prefix(static_cast<std::size_t>(n));
    }
    return {};
  }

  [[nodiscard]] Status Sync() override {
    // Not retried, not even after a signal: after a failure the kernel may have dropped the pages.
    if (::fdatasync(fd_.get()) != 0) return FailWith(errno, "fdatasync", path_);
    return {};
  }

  [[nodiscard]] Status WriteDurably(std::uint64_t offset, std::string_view bytes) override {
    return mode_ == OpenMode::kBlocks ? WriteAt(offset, bytes) : File::WriteDurably(offset, bytes);
  }

  [[nodiscard]] Status Reserve(std::uint64_t size) override {
    const auto length = static_cast<off_t>(size);
    if (length > 0 &&
        Retry([&] { return ::fallocate(fd_.get(), FALLOC_FL_KEEP_SIZE, 0, length); }) != 0 &&
        errno != EOPNOTSUPP && errno != ENOSYS) {
      return FailWith(errno, "fallocate", path_);
    }
    return {};
  }

  [[nodiscard]] Status WriteZeroes(std::uint64_t begin, std::uint64_t end) override {
    const std::string zeroes(kZeroesAtOnce, '\0');
    for (std::uint64_t at = begin; at < end; at += zeroes.size()) {
      const auto part = std::string_view(zeroes).substr(
          0, static_cast<std::size_t>(std::min<std::uint64_t>(zeroes.size(), end - at)));
      if (auto written = WriteAt(at, part); !written) return written;
      if (auto pushed = PushOut(at, part.size()); !pushed) return pushed;
    }
    return {};
  }

  /// To the disk now, not durably: all at once, it would hold up what others write and wait for. An
  /// error is told once, so that a later Sync() may know nothing of it.
  [[nodiscard]] Status PushOut(std::uint64_t offset, std::size_t bytes) {
    const int pushed = ::sync_file_range(
        fd_.get(), static_cast<off_t>(offset), static_cast<off_t>(bytes),
        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
    const bool is_unknown_here = errno == ENOSYS || errno == EINVAL || errno == ESPIPE;
    if (pushed != 0 && !is_unknown_here) return FailWith(errno, "sync_file_range", path_);
    return {};
  }

  [[nodiscard]] Status Truncate(std::uint64_t size) override {
    if (Retry([&] { return ::ftruncate(fd_.get(), static_cast<off_t>(size)); }) != 0) {
      return FailWith(errno, "truncate", path_);
    }
    return {};
  }

  [[nodiscard]] Result<std::uint64_t> Size() const override {
    struct stat info{};
    if (::fstat(fd_.get(), &info) != 0) return FailWith(errno, "stat", path_);
    return static_cast<std::uint64_t>(info.st_size);
  }

 private:
  std::string path_;
  Descriptor fd_;
  const OpenMode mode_;
};

/// flock, not fcntl: it belongs to the open file, so that a second holder in this process is
/// refused as well, and closing another descriptor of the file does not drop it.
class PosixLock final : public FileLock {
 public:
  PosixLock(const std::string& path, Descriptor fd, const struct stat& locked)
      : file_(path, std::move(fd), OpenMode::kReadWrite),
        device_(locked.st_dev),
        inode_(locked.st_ino) {}

  [[nodiscard]] Result<bool> IsReplaced() const override {
    struct stat there{};
    if (::lstat(file_.path().c_str(), &there) == 0)
      return there.st_dev != device_ || there.st_ino != inode_;
    if (errno == ENOENT || errno == ENOTDIR) return false;
    return FailWith(errno, "stat", file_.path());
  }

  /// For the message of the next one who asks. A disk too full for that must not keep us from
  /// starting, so a failure is nothing.
  void WriteHolder() {
    if (file_.Truncate(0)) {
      static_cast<void>(file_.WriteAt(0, std::to_string(::getpid()) + "\n"));
    }
  }

 private:
  PosixFile file_;
  const dev_t device_;
  const ino_t inode_;
};

Result<Descriptor> OpenPlain(const std::string& path, int flags) {
  Descriptor fd(Retry([&] { return ::open(path.c_str(), flags | kFlagsAlways, kFileMode); }));
  if (fd.get() < 0) return FailWith(errno, "open", path);
  struct stat info{};
  if (::fstat(fd.get(), &info) != 0) return FailWith(errno, "stat", path);
  if (!S_ISREG(info.st_mode)) return Fail(ErrorCode::kPrecondition, path + ": it is not a file");
  return fd;
}

/// Each write is durable when it returns; past the system's cache where that works, which only a
/// try tells: some file systems refuse the flag, others what is done with it.
Result<Descriptor> OpenForBlocks(const std::string& path) {
  auto fd = OpenPlain(path, O_RDWR | O_DSYNC | O_DIRECT);
  alignas(kBlockBytes) std::array<char, kBlockBytes> block;
  if (fd && Retry([&] { return ::pread(fd->get(), block.data(), block.size(), 0); }) >= 0) {
    // What the cache holds would have to be dropped write by write.
    ::posix_fadvise(fd->get(), 0, 0, POSIX_FADV_DONTNEED);
    return fd;
  }
  return OpenPlain(path, O_RDWR | O_DSYNC);
}

Result<Descriptor> OpenDirectory(const std::string& path) {
  Descriptor fd(Retry([&] { return ::open(path.c_str(), O_RDONLY | O_DIRECTORY | kFlagsAlways); }));
  if (fd.get() < 0) return FailWith(errno, "open directory", path);
  return fd;
}

FileKind KindOf(mode_t mode) {
  if (S_ISREG(mode)) return FileKind::kFile;
  if (S_ISDIR(mode)) return FileKind::kDirectory;
  if (S_ISLNK(mode)) return FileKind::kLink;
  return FileKind::kOther;
}

std::string HolderOf(int fd) {
  std::array<char, 32> text{};
  const ssize_t n = Retry([&] { return ::pread(fd, text.data(), text.size(), 0); });
  std::string pid(text.data(), n > 0 ? static_cast<std::size_t>(n) : 0);
  pid.erase(std::ranges::find_if(pid, [](char c) { return c < '0' || c > '9'; }), pid.end());
  return pid.empty() ? "another process" : "process " + pid;
}

}  // namespace

Result<std::unique_ptr<File>> PosixFileSystem::Open(const std::string& path, OpenMode mode) {
  int flags = O_RDWR;
  if (mode == OpenMode::kRead) flags = O_RDONLY;
  if (mode == OpenMode::kCreate) flags = O_RDWR | O_CREAT | O_EXCL;
  auto fd = mode == OpenMode::kBlocks ? OpenForBlocks(path) : OpenPlain(path, flags);
  if (!fd) return std::unexpected(fd.error());
  return std::make_unique<PosixFile>(path, std::move(*fd), mode);
}

Status PosixFileSystem::Rename(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) return FailWith(errno, "rename to " + to, from);
  return {};
}

Status PosixFileSystem::RemoveFile(const std::string& path) {
  if (::unlink(path.c_str()) != 0) return FailWith(errno, "remove", path);
  return {};
}

Result<std::vector<DirectoryEntry>> PosixFileSystem::List(const std::string& directory) {
  auto fd = OpenDirectory(directory);
  if (!fd) return std::unexpected(fd.error());
  const int copy = ::fcntl(fd->get(), F_DUPFD_CLOEXEC, 0);
  if (copy < 0) return FailWith(errno, "list", directory);
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(::fdopendir(copy), &::closedir);
  if (stream == nullptr) {
    const int number = errno;
    ::close(copy);
    return FailWith(number, "list", directory);
  }
  std::vector<DirectoryEntry> out;
  errno = 0;
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the stream is this call's own.
  while (const dirent* entry = ::readdir(stream.get())) {
    DirectoryEntry found{entry->d_name, FileKind::kNone};
    if (found.name == "." || found.name == "..") continue;
    struct stat info{};
    if (::fstatat(fd->get(), entry->d_name, &info, AT_SYMLINK_NOFOLLOW) == 0) {
      found.kind = KindOf(info.st_mode);
      out.push_back(std::move(found));
    } else if (errno != ENOENT) {
      return FailWith(errno, "stat", JoinPath(directory, found.name));
    }
    errno = 0;
  }
  if (errno != 0) return FailWith(errno, "list", directory);
  std::ranges::sort(out, {}, &DirectoryEntry::name);
  return out;
}

Status PosixFileSystem::MakeDirectory(const std::string& path) {
  if (::mkdir(path.c_str(), kDirectoryMode) != 0) return FailWith(errno, "make directory", path);
  return {};
}

Status PosixFileSystem::RestrictDirectory(const std::string& path) {
  auto fd = OpenDirectory(path);
  if (!fd) return std::unexpected(fd.error());
  if (::fchmod(fd->get(), kDirectoryMode) != 0) return FailWith(errno, "change mode", path);
  return {};
}

Status PosixFileSystem::SyncDirectory(const std::string& path) {
  auto fd = OpenDirectory(path);
  if (!fd) return std::unexpected(fd.error());
  if (::fsync(fd->get()) != 0) return FailWith(errno, "fsync directory", path);
  return {};
}

Result<FileStatus> PosixFileSystem::Stat(const std::string& path) {
  struct stat info{};
  if (::lstat(path.c_str(), &info) != 0) {
    if (errno == ENOENT) return FileStatus{};
    return FailWith(errno, "stat", path);
  }
  return FileStatus{KindOf(info.st_mode), static_cast<std::uint64_t>(info.st_size),
                    static_cast<unsigned>(info.st_mode & 07777U), info.st_uid == ::geteuid()};
}

Result<std::unique_ptr<FileLock>> PosixFileSystem::Lock(const std::string& path) {
  auto fd = OpenPlain(path, O_RDWR | O_CREAT);
  if (!fd) return std::unexpected(fd.error());
  if (Retry([&] { return ::flock(fd->get(), LOCK_EX | LOCK_NB); }) != 0) {
    if (errno != EWOULDBLOCK) return FailWith(errno, "lock", path);
    return Fail(ErrorCode::kUnavailable, path + " is locked by " + HolderOf(fd->get()));
  }
  struct stat locked{};
  if (::fstat(fd->get(), &locked) != 0) return FailWith(errno, "stat", path);
  auto lock = std::make_unique<PosixLock>(path, std::move(*fd), locked);
  lock->WriteHolder();
  return lock;
}

}  // namespace almanac
