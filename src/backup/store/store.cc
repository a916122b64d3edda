// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/store/store.h"

#include <algorithm>

namespace almanac::backup {

const StoredFile* FindStoredFile(const StoredFiles& files, std::string_view name) {
  const auto found = std::ranges::lower_bound(
      files, name, {}, [](const StoredFile& file) { return std::string_view(file.name); });
  return found != files.end() && found->name == name ? &*found : nullptr;
}

Result<std::string> Store::Read(const std::string& name, std::uint64_t bytes_max) {
  const Result<std::unique_ptr<StoreReader>> file = Open(name);
  if (!file) return std::unexpected(file.error());
  const std::uint64_t size = (*file)->size();
  if (size > bytes_max) {
    return Fail(ErrorCode::kCorrupt, PathOf(name) + " has " + std::to_string(size) +
                                         " bytes; at most " + std::to_string(bytes_max) +
                                         " were expected");
  }
  std::string bytes(size, '\0');
  if (Status read = tsm::ReadExactly(**file, bytes); !read) return std::unexpected(read.error());
  return bytes;
}

}  // namespace almanac::backup
