// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/named_file.h"

#include <array>
#include <cerrno>
#include <string_view>
#include <system_error>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/limits.h"

namespace almanac {
namespace {

/// Many times the size of a system's whole bundle of certificates.
constexpr std::uint64_t kRereadBytesMax = 16 * limits::kMiB;

std::unexpected<Error> NamedFileError(std::string_view operation, const std::string& path) {
  const int number = errno;
  const ErrorCode code = number == ENOENT   ? ErrorCode::kNotFound
                         : number == EACCES ? ErrorCode::kDenied
                                            : ErrorCode::kPrecondition;
  return Fail(
      code, path + ": " + std::string(operation) + ": " + std::generic_category().message(number));
}

Result<std::string> ReadToEnd(int fd, const std::string& path, std::uint64_t bytes_max) {
  std::string bytes;
  std::array<char, 64 * limits::kKiB> piece{};
  while (bytes.size() <= bytes_max) {
    const ssize_t got = ::read(fd, piece.data(), piece.size());
    if (got == 0) return bytes;
    if (got < 0 && errno != EINTR) return NamedFileError("read", path);
    if (got > 0) bytes.append(piece.data(), static_cast<std::size_t>(got));
  }
  return Fail(ErrorCode::kCorrupt,
              path + " is larger than the limit of " + std::to_string(bytes_max) + " bytes");
}

Result<std::string> ReadFollowingLinks(const std::string& path, std::uint64_t bytes_max) {
  // Opening it again fails for a socket, and for a pipe of another user, as under sudo.
  if (path == "/dev/stdin") return ReadToEnd(STDIN_FILENO, path, bytes_max);
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY);
  if (fd < 0) return NamedFileError("open", path);
  Result<std::string> bytes = ReadToEnd(fd, path, bytes_max);
  ::close(fd);
  return bytes;
}

}  // namespace

Result<std::string> ReadNamedFile(FileSystem& files, const std::string& path,
                                  std::uint64_t bytes_max) {
  const auto status = files.Stat(path);
  if (status && (status->kind == FileKind::kLink || status->kind == FileKind::kOther)) {
    return ReadFollowingLinks(path, bytes_max);
  }
  return ReadFile(files, path, bytes_max);
}

Result<std::string> RereadablePath(const std::string& path) {
  struct stat info{};
  if (::stat(path.c_str(), &info) != 0) return path;
  if (S_ISDIR(info.st_mode)) return Fail(ErrorCode::kPrecondition, path + ": it is not a file");
  if (S_ISREG(info.st_mode)) return path;
  const auto bytes = ReadFollowingLinks(path, kRereadBytesMax);
  if (!bytes) return std::unexpected(bytes.error());
  const int fd = ::memfd_create("copy", MFD_CLOEXEC);
  if (fd < 0 || ::write(fd, bytes->data(), bytes->size()) != std::ssize(*bytes)) {
    return NamedFileError("copy", path);
  }
  return "/proc/self/fd/" + std::to_string(fd);
}

}  // namespace almanac
