// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The size and the free space of a file system, and the time of a file.
//
// Layer: base.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/error.h"

namespace almanac {

struct DiskSpace {
  /// Without the blocks that are reserved for root, so that the share in use agrees with df. Not 0.
  std::uint64_t size = 0;
  std::uint64_t free = 0;         ///< At most `size`.
  std::uint64_t file_system = 0;  ///< Equal for directories that share their space.

  [[nodiscard]] std::uint64_t used() const { return size - free; }
  [[nodiscard]] bool is_valid() const { return size > 0 && free <= size && size < 1ULL << 56U; }
  friend bool operator==(const DiskSpace&, const DiskSpace&) = default;
};

/// Nothing if the path is missing, or its file system reports no size. `file_system` is the device,
/// which is unique only on this host. It can block on a sick disk.
[[nodiscard]] std::optional<DiskSpace> MeasureDisk(const std::string& path);

/// kNotFound if the path is missing.
[[nodiscard]] Result<WallTime> ModificationTime(const std::string& path);

}  // namespace almanac
