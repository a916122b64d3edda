// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks every backup in a store, without a cluster.
//
// Layer: backup.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/shard_files.h"
#include "backup/store/store.h"
#include "base/error.h"

namespace almanac::backup {

struct VerifiedBackup {
  /// The manifest's name, or that of the `.meta` file for a metadata-only backup.
  std::string manifest;
  std::uint64_t shards = 0;
  std::uint64_t doubts = 0;
  bool may_miss_loss = false;        ///< As in Manifest.
  std::vector<std::string> caveats;  ///< From DescribeCaveats().
  bool has_damaged_manifest = false;
  bool is_almanacs = false;  ///< Its manifest lists every shard, so it needs no other backup.
  /// Each message names a file. After 1,000, a last message gives the number of the others.
  std::vector<std::string> faults;
};

/// Checks checksums and field types, and decodes every block. An archive that several backups share
/// is read once. `check_meta` receives the bytes and the path of each manifest's `.meta` file. A
/// metadata-only backup is included if it has a checksum file. Damage is reported in `faults`; the
/// call fails only if it cannot check, for example if it finds no backup of a known format, has no
/// room for temporary files, or cannot reach the store.
[[nodiscard]] Result<std::vector<VerifiedBackup>> VerifyStore(
    Store& store, ShardFileOptions options,
    const std::function<Status(std::string_view, const std::string&)>& check_meta);

}  // namespace almanac::backup
