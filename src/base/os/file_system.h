// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Files as a constructor argument: the one seam through which anything of ours reaches a disk.
//
// Layer: base. posix_file_system.h has the machine's; testing/faulty_file_system.h has one that
// loses power, fills up and rots.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"

namespace almanac {

enum class FileKind { kNone, kFile, kDirectory, kLink, kOther };

struct FileStatus {
  FileKind kind = FileKind::kNone;
  std::uint64_t size = 0;
  unsigned mode = 0;           ///< Permission bits.
  bool owned_by_self = false;  ///< Of the user that this process runs as.
};

struct DirectoryEntry {
  std::string name;
  FileKind kind = FileKind::kFile;
  friend bool operator==(const DirectoryEntry&, const DirectoryEntry&) = default;
};

enum class OpenMode {
  kRead,
  kReadWrite,
  kCreate,  ///< Must not exist yet: kExists.
  /// To write whole blocks, durably most of the time: offset, size and address of what is written
  /// are multiples of kBlockBytes. Past the system's cache where the file system can do that
  /// (decision 0018).
  kBlocks,
};

/// What OpenMode::kBlocks writes in.
inline constexpr std::size_t kBlockBytes = 4096;

/// An open file. Errors name path, operation and the system's text. kExhausted is a full disk (or
/// another limit of the machine); every other code means that the bytes can't be relied on.
///
/// Thread-compatible: one thread at a time.
class File {
 public:
  virtual ~File() = default;
  [[nodiscard]] virtual const std::string& path() const = 0;
  /// Fills `out`; fewer bytes come back only at the end of the file.
  [[nodiscard]] virtual Result<std::size_t> ReadAt(std::uint64_t offset, std::span<char> out) = 0;
  /// Writes all of `bytes`. After an error any part of them may have been written.
  [[nodiscard]] virtual Status WriteAt(std::uint64_t offset, std::string_view bytes) = 0;
  /// Makes content and size durable. After an error nothing may be assumed about any byte written
  /// since the last success, and a later success does not make up for it.
  [[nodiscard]] virtual Status Sync() = 0;
  /// WriteAt and Sync, in one system call where there is one. kExhausted is the write's: a full
  /// disk that shows only in the sync is kInternal, since bytes that were taken are lost then.
  [[nodiscard]] virtual Status WriteDurably(std::uint64_t offset, std::string_view bytes);
  /// Sees to it that there will be room for `size` bytes, where the file system can: kExhausted
  /// comes here then, and not when they are written. The file stays as it is.
  [[nodiscard]] virtual Status Reserve(std::uint64_t size) = 0;
  /// Zeroes from `begin` to `end` that are really written, so that later writes there need neither
  /// space nor a change of metadata; the file grows where it must. In pieces, so that others who
  /// write wait for one at most.
  [[nodiscard]] virtual Status WriteZeroes(std::uint64_t begin, std::uint64_t end) = 0;
  [[nodiscard]] virtual Status Truncate(std::uint64_t size) = 0;
  [[nodiscard]] virtual Result<std::uint64_t> Size() const = 0;
};

/// Held until destroyed, or until the process ends in whatever way.
class FileLock {
 public:
  virtual ~FileLock() = default;
  /// Whether another file stands at its path by now. Thread-safe.
  [[nodiscard]] virtual Result<bool> IsReplaced() const = 0;
};

/// Files and directories by path. No call follows a symbolic link in the last component; files are
/// made 0600, directories 0700. kNotFound and kExists say what they say, kPrecondition that the
/// path is not a plain file; kDenied covers permissions and read-only mounts.
///
/// Thread-safe.
class FileSystem {
 public:
  virtual ~FileSystem() = default;
  [[nodiscard]] virtual Result<std::unique_ptr<File>> Open(const std::string& path,
                                                           OpenMode mode) = 0;
  /// Replaces `to` if it exists. Durable after SyncDirectory.
  [[nodiscard]] virtual Status Rename(const std::string& from, const std::string& to) = 0;
  /// Removes a file, or a link itself; never a directory. Durable after SyncDirectory.
  [[nodiscard]] virtual Status RemoveFile(const std::string& path) = 0;
  /// What is in the directory, sorted by name, without "." and "..".
  [[nodiscard]] virtual Result<std::vector<DirectoryEntry>> List(const std::string& directory) = 0;
  /// One level; kExists if there is anything of that name.
  [[nodiscard]] virtual Status MakeDirectory(const std::string& path) = 0;
  /// Takes a directory away from group and others (0700).
  [[nodiscard]] virtual Status RestrictDirectory(const std::string& path) = 0;
  /// Makes creations, renames and removals in the directory durable.
  [[nodiscard]] virtual Status SyncDirectory(const std::string& path) = 0;
  /// Of the path itself, not of what a link points to; kind kNone if there is nothing.
  [[nodiscard]] virtual Result<FileStatus> Stat(const std::string& path) = 0;
  /// Creates the file where needed and locks it against every other holder, in this process too.
  /// kUnavailable, naming the holder's process id, if somebody else has it.
  [[nodiscard]] virtual Result<std::unique_ptr<FileLock>> Lock(const std::string& path) = 0;
};

/// Sync, whose full disk is kInternal: bytes that were taken are lost.
[[nodiscard]] Status SyncWritten(File& file);
/// "directory/name".
[[nodiscard]] std::string JoinPath(std::string_view directory, std::string_view name);
/// All bytes of a file; kCorrupt if there are more than `bytes_max`.
[[nodiscard]] Result<std::string> ReadFile(FileSystem& files, const std::string& path,
                                           std::uint64_t bytes_max);
/// Durably makes `bytes` the content of directory/name: temporary file, sync, rename, directory
/// sync. A reader, and a power cut, see the old content or the new one. The temporary is
/// TemporaryName(name); one that was left over is replaced.
[[nodiscard]] Status ReplaceFile(FileSystem& files, const std::string& directory,
                                 std::string_view name, std::string_view bytes);
/// The name under which ReplaceFile and its like keep what is not complete yet.
[[nodiscard]] std::string TemporaryName(std::string_view name);

}  // namespace almanac
