// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the blocks of a TSM file in step with its index, and checks the file's structure.
//
// Layer: tsm. A file is a header, blocks that each follow their CRC, an index sorted by key, and
// the offset of the index. The index has no checksum.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/error.h"
#include "base/os/file_system.h"
#include "tsm/block.h"
#include "tsm/stream.h"

namespace almanac::tsm {

inline constexpr std::string_view kFileHeader = "\x16\xd1\x16\xd1\x01";
inline constexpr std::size_t kFooterBytes = 8;

/// A block with its index entry. The views are valid until the reader's next call.
struct Block {
  std::string_view key;
  ValueType type = ValueType::kFloat;
  TimeRange times;          ///< Of its first and last value.
  std::string_view bytes;   ///< Without the CRC, which has been checked.
  bool starts_key = false;  ///< The previous block had another key.
};

/// The offset of the index, from the last kFooterBytes of a file of `file_size` bytes.
[[nodiscard]] Result<std::uint64_t> ParseFooter(std::string_view footer, std::uint64_t file_size);

/// Yields blocks in the file's order: by key, and within a key normally by time. It checks that
/// keys ascend, that the index accounts for every byte, and each block's CRC and type. It holds one
/// key's index entries, one block and, unless the file is in memory, two buffers of 256 KiB.
class FileReader {
 public:
  /// A file in memory, which must outlive the reader. Blocks are not copied.
  [[nodiscard]] static Result<FileReader> Open(std::string_view file);
  /// A file on disk.
  [[nodiscard]] static Result<FileReader> Open(File& file);
  /// A streamed file. `blocks` stands at its first byte, and is read up to the index. `index`
  /// stands at `index_offset` (see Skip and ParseFooter), and is read to the end of the file.
  [[nodiscard]] static Result<FileReader> Open(Source& blocks, Source& index,
                                               std::uint64_t file_size, std::uint64_t index_offset);
  FileReader(FileReader&&) noexcept;
  FileReader& operator=(FileReader&&) noexcept;
  ~FileReader();

  /// The next block, or null once the whole file has been checked.
  [[nodiscard]] Result<const Block*> Next();

 private:
  class Cursor;
  explicit FileReader(std::unique_ptr<Cursor> cursor);
  std::unique_ptr<Cursor> cursor_;
};

/// DecodeBlock, and a check that the times are in order and are those of the index entry.
[[nodiscard]] Status Decode(const Block& block, Column* out);

enum class CheckDepth {
  kChecksums,  ///< The structure and the CRCs.
  kValues,     ///< Also decodes each block.
};

struct FileSummary {
  std::uint64_t keys = 0;
  std::uint64_t blocks = 0;
  std::uint64_t values = 0;  ///< 0 with CheckDepth::kChecksums.
  TimeRange times;           ///< Of all blocks; meaningless without any.
};

/// Reads the rest of the file.
[[nodiscard]] Result<FileSummary> Check(FileReader& reader, CheckDepth depth);

}  // namespace almanac::tsm
