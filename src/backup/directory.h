// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads a backup directory that may have been copied through other systems. It tolerates the files
// that those add, and symbolic links.
//
// Layer: backup. Every error names its file.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/manifest.h"
#include "base/error.h"
#include "base/os/file_system.h"
#include "model/cluster.h"

namespace almanac::backup {

inline constexpr std::string_view kManifestEnding = ".manifest";
/// The largest metadata that a client accepts.
inline constexpr std::uint64_t kMetaFileBytesMax = std::uint64_t{1} << 30;

/// The time with which a file's name begins, as in "20261224T081400Z.s3.tar.gz".
[[nodiscard]] std::optional<WallTime> TimeOfName(std::string_view name);

/// `files` follows no symbolic link. Returns a path that opens `directory` even if it is one.
[[nodiscard]] std::string ThroughLink(FileSystem& files, const std::string& directory);
/// Follows a symbolic link.
[[nodiscard]] Result<std::unique_ptr<File>> OpenToRead(FileSystem& files, const std::string& path);
/// Creates the directory and its parents, unless they exist.
[[nodiscard]] Status MakeDirectories(FileSystem& files, const std::string& directory);

/// The names of the manifests, sorted. It leaves out hidden files, directories, second names such
/// as "<time> (1).manifest", and links such as "latest.manifest" to another of the manifests.
/// `directory` may be a link to a directory.
[[nodiscard]] Result<std::vector<std::string>> ListManifests(FileSystem& files,
                                                             const std::string& directory);
/// kNotFound, with what a directory without manifests holds instead, and the way forward.
[[nodiscard]] Error ExplainMissingManifests(FileSystem& files, const std::string& directory);

/// InfluxDB's manifest can omit a shard's database and policy; those come from the `.meta` file.
[[nodiscard]] Result<Manifest> ReadManifest(FileSystem& files, const std::string& directory,
                                            const std::string& name);
/// The manifest's `.meta` file, checked against its SHA-256, for wire::DecodePortableBackup. If a
/// copy has treated the file as text, its changes are undone.
[[nodiscard]] Result<std::string> ReadMetaFile(FileSystem& files, const std::string& directory,
                                               const MetaEntry& meta);

/// How copying has converted the binary file that begins with `start`, and what to do about it;
/// empty if `start` shows no conversion.
[[nodiscard]] std::string DescribeConversion(std::string_view start);

/// Where the metadata has a shard. The pointers are into the metadata.
struct SavedShard {
  const model::Database* database = nullptr;
  const model::RetentionPolicy* policy = nullptr;
  const model::ShardGroup* group = nullptr;
};
[[nodiscard]] std::map<ShardId, SavedShard> SavedShardsOf(const model::PublicState& state);

}  // namespace almanac::backup
