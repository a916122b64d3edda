// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/disk_space.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

namespace almanac {

std::optional<DiskSpace> MeasureDisk(const std::string& path) {
  struct stat file = {};
  struct statvfs disk = {};
  if (::stat(path.c_str(), &file) != 0 || ::statvfs(path.c_str(), &disk) != 0) return std::nullopt;
  const DiskSpace space{(disk.f_blocks - disk.f_bfree + disk.f_bavail) * disk.f_frsize,
                        disk.f_bavail * disk.f_frsize, file.st_dev};
  return space.is_valid() ? std::optional(space) : std::nullopt;
}

}  // namespace almanac
