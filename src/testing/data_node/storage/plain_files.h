// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// File operations of the fake data node. None of them syncs: tests kill processes, not machines.
//
// Layer: testing.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"

namespace almanac::testing {

/// The parent must exist.
[[nodiscard]] Status MakeWhereMissing(FileSystem& files, const std::string& directory);
[[nodiscard]] Status AppendToFile(FileSystem& files, const std::string& path,
                                  std::string_view bytes);
/// A kill leaves the old or the new content.
[[nodiscard]] Status OverwriteFile(FileSystem& files, const std::string& path,
                                   std::string_view bytes);
/// Empty if the file is missing.
[[nodiscard]] std::string ContentOf(FileSystem& files, const std::string& path);
[[nodiscard]] bool IsFile(FileSystem& files, const std::string& path);
/// The sorted names of the entries of one kind; none if the directory is missing.
[[nodiscard]] std::vector<std::string> NamesIn(FileSystem& files, const std::string& directory,
                                               FileKind kind);
/// Deletes the files at any depth. The directories remain.
void RemoveFilesIn(FileSystem& files, const std::string& directory);

}  // namespace almanac::testing
