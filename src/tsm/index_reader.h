// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the index of a TSM file key by key, without its blocks.
//
// Layer: tsm. For each key the index has its length (16 bits), the key, the type, a count (16 bits)
// and that many entries: first time, last time, offset, and size with the CRC.
#pragma once

#include <cstddef>
#include <cstdint>
#include <generator>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/error.h"
#include "tsm/file_reader.h"
#include "tsm/section_reader.h"

namespace almanac::tsm {

inline constexpr std::size_t kIndexEntryBytes = 28;

/// With the default allocator, GCC warns of a mismatch between the library's `new` and `delete`.
template <typename T>
using Generator = std::generator<Result<T>, void, std::allocator<char>>;

struct IndexEntry {
  TimeRange times;
  std::uint64_t offset = 0;
  std::uint32_t size = 0;  ///< The block's size, including its CRC.
};

/// Checks that keys ascend, and that the entries account for every byte of the blocks.
class IndexReader {
 public:
  /// `index` runs from `index_offset` to the end of the file, and has not been read yet.
  IndexReader(SectionReader index, std::uint64_t index_offset)
      : index_(std::move(index)), index_offset_(index_offset) {}

  /// Moves to the next key. False at the end of the index.
  [[nodiscard]] Result<bool> Next();

  [[nodiscard]] std::string_view key() const { return key_; }
  [[nodiscard]] ValueType type() const { return type_; }
  /// Returns the current key's entries in the order of their offsets, which is normally time order.
  [[nodiscard]] std::span<const IndexEntry> entries() const { return entries_; }

  /// Checks the CRC and the type of `bytes`, and returns them as a block. `entry` must be one of
  /// the current key's entries.
  [[nodiscard]] Result<Block> BlockOf(const IndexEntry& entry, std::string_view bytes) const;

 private:
  [[nodiscard]] Status ReadKey();

  SectionReader index_;
  std::uint64_t index_offset_;
  std::uint64_t next_offset_ = kFileHeader.size();
  std::string key_;
  ValueType type_ = ValueType::kFloat;
  std::vector<IndexEntry> entries_;
};

/// Yields the reader at each key of the file. An error is the last result.
[[nodiscard]] Generator<const IndexReader*> KeysOf(File& file);
/// Appends one key of an index. It sorts the entries by time.
void AppendIndexKey(std::string_view key, ValueType type, std::span<IndexEntry> entries,
                    std::string* index);

/// Reads the first bytes of a file; kCorrupt unless they are kFileHeader.
[[nodiscard]] Status ReadFileHeader(SectionReader& blocks);

}  // namespace almanac::tsm
