// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The store for a directory, which may be a symbolic link or contain such links.
//
// Layer: backup.
#pragma once

#include <memory>
#include <string>

#include "backup/store/store.h"
#include "base/os/file_system.h"

namespace almanac::backup {

/// The directory need not exist yet. `files` must outlive the store.
[[nodiscard]] std::shared_ptr<Store> OpenDirectory(FileSystem& files, std::string directory);

}  // namespace almanac::backup
