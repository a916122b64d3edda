// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The checksum of a file whose format has none: `<file>.sha256`, as `sha256sum` writes it.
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

/// kCorrupt if the file at `path`, or the one that it links to, has a checksum that `bytes` fail.
[[nodiscard]] Status CheckChecksumFile(FileSystem& files, const std::string& path,
                                       std::string_view bytes);

}  // namespace almanac
