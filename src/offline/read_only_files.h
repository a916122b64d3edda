// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A view of a file system that refuses every change. A dry run opens the meta directory through it,
// and so makes the same checks as the real run, up to the first write.
//
// Layer: offline.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/os/file_system.h"

namespace almanac::apps {

/// Thread-safe. Borrows the file system.
class ReadOnlyFiles final : public FileSystem {
 public:
  /// The code of a refused change. A real file system never returns it.
  static constexpr ErrorCode kRefused = ErrorCode::kClosed;

  explicit ReadOnlyFiles(FileSystem& files) : files_(files) {}

  Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
    if (mode != OpenMode::kRead) return Refuse(path);
    return files_.Open(path, mode);
  }
  Result<std::vector<DirectoryEntry>> List(const std::string& directory) override {
    return files_.List(directory);
  }
  Result<FileStatus> Stat(const std::string& path) override { return files_.Stat(path); }
  /// Locks only a file that exists.
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    const auto status = files_.Stat(path);
    if (status && status->kind == FileKind::kNone) return Refuse(path);
    return files_.Lock(path);
  }
  Status Rename(const std::string& from, const std::string& /*to*/) override {
    return Refuse(from);
  }
  Status RemoveFile(const std::string& path) override { return Refuse(path); }
  Status MakeDirectory(const std::string& path) override { return Refuse(path); }
  Status RestrictDirectory(const std::string& path) override { return Refuse(path); }
  Status SyncDirectory(const std::string& /*path*/) override { return {}; }

 private:
  static std::unexpected<Error> Refuse(const std::string& path) {
    return Fail(kRefused, path + ": a dry run changes no file");
  }

  FileSystem& files_;
};

}  // namespace almanac::apps
