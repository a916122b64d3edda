// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes and checks `<file>.sha256`, in the format of `sha256sum`, for files that contain no
// checksum of their own.
//
// Layer: base.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/os/file_system.h"

namespace almanac {

inline constexpr std::string_view kChecksumEnding = ".sha256";
/// This is enough for one line with the longest possible path, even in UTF-16.
inline constexpr std::uint64_t kChecksumFileBytesMax = 16 << 10;

/// Returns the content of the checksum file for `bytes`, which are the content of the file `name`.
[[nodiscard]] std::string ChecksumLine(const std::string& name, std::string_view bytes);

/// Fails with kCorrupt unless `line`, read from `checksum_path`, has the checksum of `bytes`, read
/// from `path`.
[[nodiscard]] Status CheckChecksumLine(std::string_view line, const std::string& checksum_path,
                                       const std::string& path, std::string_view bytes);

/// Checks `bytes` against the checksum file of `path`, or else that of the file to which `path`
/// links. Fails with kCorrupt if they differ, and succeeds if there is no checksum file.
[[nodiscard]] Status CheckChecksumFile(FileSystem& files, const std::string& path,
                                       std::string_view bytes);

}  // namespace almanac
