// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads a backup directory as people keep it: copied through other systems, with files that those
// add, and with symbolic links.
//
// Layer: backup. Every error names its file.
#pragma once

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

/// The time with which a file's name begins, as in "20261224T081400Z.s3.tar.gz".
[[nodiscard]] std::optional<WallTime> TimeOfName(std::string_view name);

/// A path under which `files`, which follows no link, opens `directory` even if that is a link.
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

/// Takes the databases and policies that InfluxDB has left out from the `.meta` file.
[[nodiscard]] Result<Manifest> ReadManifest(FileSystem& files, const std::string& directory,
                                            const std::string& name);
/// The manifest's `.meta` file, checked against its SHA-256. A conversion as text is undone.
/// wire::DecodePortableBackup reads it.
[[nodiscard]] Result<std::string> ReadMetaFile(FileSystem& files, const std::string& directory,
                                               const MetaEntry& meta);

/// How a copy has changed the binary file that begins with `start`, and the way forward; empty if
/// that is not evident.
[[nodiscard]] std::string DescribeConversion(std::string_view start);

/// Where the metadata has a shard. The pointers are into the metadata.
struct SavedShard {
  const model::Database* database = nullptr;
  const model::RetentionPolicy* policy = nullptr;
  const model::ShardGroup* group = nullptr;
};
[[nodiscard]] std::map<ShardId, SavedShard> SavedShardsOf(const model::PublicState& state);

}  // namespace almanac::backup
