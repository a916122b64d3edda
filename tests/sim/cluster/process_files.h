// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A disk as one process sees it: when the process is dead, so is its way to the disk.
//
// Layer: tests/sim.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/os/file_system.h"
#include "testing/coverage.h"

namespace almanac::testing::sim {

/// Files that are open die with the disk's reboot. Thread-compatible.
class ProcessFiles final : public FileSystem {
 public:
  ProcessFiles(FileSystem& disk, Coverage& coverage) : disk_(disk), coverage_(coverage) {}
  void Kill() { is_dead_ = true; }

  [[nodiscard]] Result<std::unique_ptr<File>> Open(const std::string& path,
                                                   OpenMode mode) override {
    if (is_dead_) return Dead();
    auto file = disk_.Open(path, mode);
    if (!file && file.error().code == ErrorCode::kExhausted) ++coverage_["full disk"];
    return file;
  }
  [[nodiscard]] Status Rename(const std::string& from, const std::string& to) override {
    if (is_dead_) return Dead();
    return disk_.Rename(from, to);
  }
  [[nodiscard]] Status RemoveFile(const std::string& path) override {
    if (is_dead_) return Dead();
    return disk_.RemoveFile(path);
  }
  [[nodiscard]] Result<std::vector<DirectoryEntry>> List(const std::string& directory) override {
    if (is_dead_) return Dead();
    return disk_.List(directory);
  }
  [[nodiscard]] Status MakeDirectory(const std::string& path) override {
    if (is_dead_) return Dead();
    return disk_.MakeDirectory(path);
  }
  [[nodiscard]] Status RestrictDirectory(const std::string& path) override {
    if (is_dead_) return Dead();
    return disk_.RestrictDirectory(path);
  }
  [[nodiscard]] Status SyncDirectory(const std::string& path) override {
    if (is_dead_) return Dead();
    return disk_.SyncDirectory(path);
  }
  [[nodiscard]] Result<FileStatus> Stat(const std::string& path) override {
    if (is_dead_) return Dead();
    return disk_.Stat(path);
  }
  [[nodiscard]] Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    if (is_dead_) return Dead();
    return disk_.Lock(path);
  }

 private:
  static std::unexpected<Error> Dead() {
    return Fail(ErrorCode::kUnavailable, "this process is dead");
  }

  FileSystem& disk_;
  Coverage& coverage_;
  bool is_dead_ = false;
};

}  // namespace almanac::testing::sim
