// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/file_system.h"

#include <utility>

namespace almanac {

Status File::WriteDurably(std::uint64_t offset, std::string_view bytes) {
  if (auto written = WriteAt(offset, bytes); !written) return written;
  return SyncWritten(*this);
}

Status SyncWritten(File& file) {
  Status synced = file.Sync();
  if (synced || synced.error().code != ErrorCode::kExhausted) return synced;
  return Fail(ErrorCode::kInternal, std::move(synced.error().message));
}

std::string JoinPath(std::string_view directory, std::string_view name) {
  std::string out(directory);
  if (!out.empty() && out.back() != '/') out += '/';
  out += name;
  return out;
}

std::string TemporaryName(std::string_view name) { return std::string(name) + ".tmp"; }

Result<std::string> ReadFile(FileSystem& files, const std::string& path, std::uint64_t bytes_max) {
  auto file = files.Open(path, OpenMode::kRead);
  if (!file) return std::unexpected(file.error());
  const auto size = (*file)->Size();
  if (!size) return std::unexpected(size.error());
  if (*size > bytes_max) {
    return Fail(ErrorCode::kCorrupt, path + " has " + std::to_string(*size) + " bytes; at most " +
                                         std::to_string(bytes_max) + " were expected");
  }
  std::string bytes(static_cast<std::size_t>(*size), '\0');
  const auto read = (*file)->ReadAt(0, bytes);
  if (!read) return std::unexpected(read.error());
  bytes.resize(*read);
  return bytes;
}

Status ReplaceFile(FileSystem& files, const std::string& directory, std::string_view name,
                   std::string_view bytes) {
  const std::string temporary = JoinPath(directory, TemporaryName(name));
  if (auto removed = files.RemoveFile(temporary);
      !removed && removed.error().code != ErrorCode::kNotFound) {
    return removed;
  }
  auto file = files.Open(temporary, OpenMode::kCreate);
  if (!file) return std::unexpected(file.error());
  Status status = (*file)->WriteAt(0, bytes);
  if (status) status = (*file)->Sync();
  if (status) status = files.Rename(temporary, JoinPath(directory, name));
  if (!status) {
    // Best effort: a later call, or the next start, removes it as well.
    static_cast<void>(files.RemoveFile(temporary));
    return status;
  }
  return files.SyncDirectory(directory);
}

}  // namespace almanac
