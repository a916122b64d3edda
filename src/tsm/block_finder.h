// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks the CRCs of a file's blocks in one pass, although only the index at the end of the file
// says where each block ends. A block must end where the CRC of its bytes equals the stored one.
//
// Layer: tsm.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/digest.h"
#include "tsm/block.h"

namespace almanac::tsm {

/// The digest of the sizes and types of a file's blocks, in the file's order.
class BlockLayout {
 public:
  /// `size` includes the CRC.
  void Add(std::uint64_t size, ValueType type) {
    digest_.Add(size).Add(static_cast<std::uint64_t>(type));
  }
  [[nodiscard]] Digest digest() const { return digest_.Finish(); }

 private:
  DigestBuilder digest_;
};

/// If its result equals the layout that the index gives, the file's header is right, and each block
/// has its CRC and its type. Any other result proves nothing: a block can be too large, or its CRC
/// can match too early. It holds about a megabyte. Thread-compatible.
class BlockFinder {
 public:
  /// The next bytes of the file.
  void Add(std::string_view bytes);
  /// Call it once, after the last bytes. Nothing if the blocks do not end at `index_offset`.
  [[nodiscard]] std::optional<Digest> Finish(std::uint64_t index_offset);

 private:
  void FindBlocks();

  std::string pending_;       ///< From the start of the current block, or of the file.
  std::uint64_t offset_ = 0;  ///< Of `pending_` in the file.
  std::size_t searched_ = 0;  ///< The current block does not end before this.
  std::size_t summed_ = 0;    ///< `crc_` covers so many bytes after the stored CRC.
  std::uint32_t crc_ = 0;
  BlockLayout layout_;
};

}  // namespace almanac::tsm
