// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/disk_space.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#include <cerrno>

namespace almanac {

std::optional<DiskSpace> MeasureDisk(const std::string& path) {
  struct stat file = {};
  struct statvfs disk = {};
  if (::stat(path.c_str(), &file) != 0 || ::statvfs(path.c_str(), &disk) != 0) return std::nullopt;
  // No file can be created without an inode. Some file systems, such as Btrfs, count none.
  const bool lacks_inodes = disk.f_files > 0 && disk.f_favail == 0;
  const DiskSpace space{(disk.f_blocks - disk.f_bfree + disk.f_bavail) * disk.f_frsize,
                        lacks_inodes ? 0 : disk.f_bavail * disk.f_frsize, file.st_dev};
  return space.is_valid() ? std::optional(space) : std::nullopt;
}

Result<WallTime> ModificationTime(const std::string& path) {
  struct stat file = {};
  if (::stat(path.c_str(), &file) == 0)
    return WallTime{file.st_mtim.tv_sec * 1'000'000'000 + file.st_mtim.tv_nsec};
  return Fail(errno == ENOENT ? ErrorCode::kNotFound : ErrorCode::kUnavailable,
              "cannot read the time of " + path);
}

}  // namespace almanac
