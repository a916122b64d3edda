// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the manifests and metadata in a backup directory.
//
// Layer: backup. Every error names its file.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "backup/manifest.h"
#include "base/error.h"
#include "base/os/file_system.h"

namespace almanac::backup {

inline constexpr std::string_view kManifestEnding = ".manifest";

/// A path under which `files`, which follows no link, opens `directory` even if that is a link.
[[nodiscard]] std::string ThroughLink(FileSystem& files, const std::string& directory);

/// The names of the manifests, oldest first. `directory` may be a link to a directory.
[[nodiscard]] Result<std::vector<std::string>> ListManifests(FileSystem& files,
                                                             const std::string& directory);
[[nodiscard]] Result<Manifest> ReadManifest(FileSystem& files, const std::string& directory,
                                            const std::string& name);
/// The manifest's `.meta` file, checked against its SHA-256. wire::DecodeBackup reads it.
[[nodiscard]] Result<std::string> ReadMetaFile(FileSystem& files, const std::string& directory,
                                               const MetaEntry& meta);

}  // namespace almanac::backup
