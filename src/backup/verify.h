// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks every backup in a directory, without a cluster.
//
// Layer: backup.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/shard_files.h"
#include "base/error.h"

namespace almanac::backup {

struct VerifiedBackup {
  std::string manifest;  ///< Of a backup of only the metadata, its `.meta` file.
  std::uint64_t shards = 0;
  std::uint64_t doubts = 0;
  std::vector<std::string> faults;  ///< Each names a file; after 1,000, one counts the others.
};

/// Checks checksums and types, and decodes every block. An archive that several backups share is
/// read once. `check_meta` receives the bytes and the path of each manifest's `.meta` file. A
/// backup of only the metadata counts if it has a checksum. Fails only if the check cannot be made,
/// as without a backup of a known format or without room for temporary files.
[[nodiscard]] Result<std::vector<VerifiedBackup>> VerifyDirectory(
    const std::string& directory, ShardFileOptions options,
    const std::function<Status(std::string_view, const std::string&)>& check_meta);

}  // namespace almanac::backup
