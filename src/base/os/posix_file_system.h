// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The machine's files.
//
// Layer: base.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/os/file_system.h"

namespace almanac {

/// Thread-safe; keeps no state.
class PosixFileSystem final : public FileSystem {
 public:
  [[nodiscard]] Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  [[nodiscard]] Status Rename(const std::string& from, const std::string& to) override;
  [[nodiscard]] Status RemoveFile(const std::string& path) override;
  [[nodiscard]] Result<std::vector<DirectoryEntry>> List(const std::string& directory) override;
  [[nodiscard]] Status MakeDirectory(const std::string& path) override;
  [[nodiscard]] Status RestrictDirectory(const std::string& path) override;
  [[nodiscard]] Status SyncDirectory(const std::string& path) override;
  [[nodiscard]] Result<FileStatus> Stat(const std::string& path) override;
  [[nodiscard]] Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override;
};

}  // namespace almanac
