// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which file's value counts when a shard is united from several archives.
//
// Layer: backup. A node lets the file with the greater name win. That is wrong if the shard has
// started its generations again between two backups, which it does after its last files were
// deleted. Letting the newer archive win would be wrong too: it can hold a compaction of old values
// that an unchanged file in the older archive has overwritten.
#pragma once

#include <cstdint>
#include <vector>

#include "backup/held_file.h"
#include "backup/shard_files.h"
#include "base/error.h"
#include "tsm/tar.h"

namespace almanac::backup {

/// A TSM file within a HeldFile.
struct HeldMember {
  tsm::FileName name;
  std::uint64_t offset = 0;
  std::uint64_t size = 0;
};

/// `*members` are sorted by name, before and after. If one of them has values that the older
/// archives lack, and yet a lower name than files of those archives, all are renamed so that it
/// wins.
[[nodiscard]] Status RenameByPrecedence(const HeldFile& bytes, const NewerArchives& archives,
                                        std::vector<HeldMember>* members);

}  // namespace almanac::backup
