// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the manifests and metadata in a store, which may have been copied through other systems. It
// tolerates symbolic links, and the extra files that such systems add.
//
// Layer: backup. Every error names its file.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/manifest.h"
#include "backup/store/store.h"
#include "base/error.h"
#include "model/cluster.h"

namespace almanac::backup {

inline constexpr std::string_view kManifestEnding = ".manifest";
/// The largest metadata that a client accepts.
inline constexpr std::uint64_t kMetaFileBytesMax = std::uint64_t{1} << 30;

/// Parses the time at the start of a file name such as "20261224T081400Z.s3.tar.gz".
[[nodiscard]] std::optional<WallTime> TimeInFileName(std::string_view name);

/// Returns the sorted names of the manifests. It skips hidden files, directories, duplicates such
/// as "<time> (1).manifest", and links such as "latest.manifest" that point to another listed
/// manifest. `files` is the listing of `store`.
[[nodiscard]] std::vector<std::string> ManifestsAmong(const StoredFiles& files, const Store& store);
/// Returns the kNotFound error for a directory without manifests. The message says what the
/// directory holds instead, and what the user can do.
[[nodiscard]] Error ExplainMissingManifests(const StoredFiles& files, Store& store);

/// Reads and parses a manifest. If it omits a shard's database and policy, as InfluxDB's can, they
/// are taken from the `.meta` file.
[[nodiscard]] Result<Manifest> ReadManifest(Store& store, const std::string& name);
/// Reads the manifest's `.meta` file for wire::DecodePortableBackup, and checks its SHA-256.
[[nodiscard]] Result<std::string> ReadMetaFile(Store& store, const MetaEntry& meta);

/// Checks `bytes`, the content of the file `name`, against its checksum file. kNotFound if it has
/// none.
[[nodiscard]] Status CheckStoredChecksum(Store& store, const std::string& name,
                                         std::string_view bytes);

/// Detects from `start`, the first bytes of a binary file, that it was converted to text or
/// decompressed while it was copied. Returns a message with the remedy, or else an empty string.
[[nodiscard]] std::string DescribeConversion(std::string_view start);

/// The database, policy and group that contain a shard. The pointers point into the metadata.
struct SavedShard {
  const model::Database* database = nullptr;
  const model::RetentionPolicy* policy = nullptr;
  const model::ShardGroup* group = nullptr;
};
[[nodiscard]] std::map<ShardId, SavedShard> SavedShardsOf(const model::PublicState& state);

}  // namespace almanac::backup
