// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads a file that the user named. Unlike the files of a meta directory, it may be a symbolic
// link, a pipe or standard input.
//
// Layer: base.
#pragma once

#include <cstdint>
#include <string>

#include "base/error.h"
#include "base/os/file_system.h"

namespace almanac {

/// All bytes of the file; kCorrupt if there are more than `bytes_max`. A pipe is read until its
/// writer closes it. Only a regular file is read through `files`.
[[nodiscard]] Result<std::string> ReadNamedFile(FileSystem& files, const std::string& path,
                                                std::uint64_t bytes_max);

/// For libraries that open a file repeatedly. Returns `path`, unless it is a pipe or a socket: then
/// returns the path of a copy in memory, which lasts until the process ends.
[[nodiscard]] Result<std::string> RereadablePath(const std::string& path);

}  // namespace almanac
