// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which file's value wins when `restore -unite` combines several archives of one shard.
//
// Layer: backup. On a data node, the file with the greater name wins. That gives the wrong value if
// the shard restarted its generation numbers between two backups, which happens after all of its
// files were deleted. Letting the newer archive always win would be wrong too: it can hold a
// compacted file with old values, and an unchanged file in the older archive can hold the values
// that overwrote them.
#pragma once

#include <cstdint>
#include <vector>

#include "backup/shard_files.h"
#include "backup/spooled_file.h"
#include "base/error.h"
#include "tsm/tar.h"

namespace almanac::backup {

/// The name and position of one TSM file within a SpooledFile that holds several.
struct SpooledMember {
  tsm::FileName name;
  std::uint64_t offset = 0;
  std::uint64_t size = 0;
};

/// Renumbers the files if their names would let old values win. That is the case if a file has
/// values that the older archives lack, but a lower name than files of those archives. `*members`
/// must be sorted by name, and is sorted by name afterwards.
[[nodiscard]] Status RenameByPrecedence(const SpooledFile& bytes, const NewerArchives& archives,
                                        std::vector<SpooledMember>* members);

}  // namespace almanac::backup
