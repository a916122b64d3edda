// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes and checks `<file>.sha256`, in the format of `sha256sum`, for files that contain no
// checksum of their own.
//
// Layer: base.
#pragma once

#include <string>
#include <string_view>

#include "base/error.h"
#include "base/os/file_system.h"

namespace almanac {

inline constexpr std::string_view kChecksumEnding = ".sha256";

/// Durably writes the checksum of `bytes`, which are the content of directory/name.
[[nodiscard]] Status WriteChecksumFile(FileSystem& files, const std::string& directory,
                                       const std::string& name, std::string_view bytes);

/// Checks `bytes` against the checksum file of `path`, or else that of the file to which `path`
/// links. Fails with kCorrupt if they differ, and succeeds if there is no checksum file.
[[nodiscard]] Status CheckChecksumFile(FileSystem& files, const std::string& path,
                                       std::string_view bytes);

}  // namespace almanac
