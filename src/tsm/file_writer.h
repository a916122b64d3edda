// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes TSM files, from values or from another file with its deletes applied.
//
// Layer: tsm.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"
#include "tsm/block.h"
#include "tsm/file_reader.h"
#include "tsm/index_reader.h"
#include "tsm/stream.h"
#include "tsm/tombstones.h"

namespace almanac::tsm {

/// Keys must come in ascending byte order, each with one type, at most 65,535 bytes and at most
/// 65,535 blocks; anything else is kInvalid. A node cannot open a file without blocks, so the
/// writer sends nothing to its sink before the first block.
class FileWriter {
 public:
  /// The index is held in memory until Finish(). If `index_spool`, an empty file, is given, only 4
  /// MiB of the index is held in memory, and the rest in that file.
  explicit FileWriter(Sink sink, File* index_spool = nullptr);

  /// Adds a column whose times ascend, in blocks of up to `block_values`. It may be empty.
  [[nodiscard]] Status Add(std::string_view key, const Column& column,
                           std::size_t block_values = kBlockValuesUsual);
  /// Adds an encoded block unchanged.
  [[nodiscard]] Status Add(const Block& block);
  /// Writes the index. Returns the size of the file, which is 0 if it has no block.
  [[nodiscard]] Result<std::uint64_t> Finish();

 private:
  [[nodiscard]] Status EndKey();
  [[nodiscard]] Status Flush();

  Sink sink_;
  File* index_spool_;
  std::uint64_t spooled_ = 0;
  std::uint64_t size_ = 0;
  std::string pending_;
  std::string index_;
  std::string key_;
  ValueType type_ = ValueType::kFloat;
  std::vector<IndexEntry> entries_;
  std::string encoded_;
};

/// Copies the values of `reader` that lie in `keep` and that `deleted` does not cover, and finishes
/// `writer`. Only blocks that lose some of their values are encoded again. Returns the new file's
/// size, which is 0 if no value remains.
[[nodiscard]] Result<std::uint64_t> Rewrite(FileReader& reader, const Tombstones& deleted,
                                            TimeRange keep, FileWriter& writer);

}  // namespace almanac::tsm
