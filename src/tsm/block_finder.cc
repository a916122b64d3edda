// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tsm/block_finder.h"

#include <algorithm>

#include <libdeflate.h>

#include "tsm/file_reader.h"

namespace almanac::tsm {
namespace {

constexpr std::size_t kFoundBlockBytesMax = 1 << 20;
constexpr std::size_t kBlockCrcBytes = 4;
/// The CRC, the type, two bytes of length and the first byte of the timestamps.
constexpr std::size_t kBlockHeadBytes = kBlockCrcBytes + 4;

std::uint32_t StoredCrcOf(std::string_view block) {
  std::uint32_t crc = 0;
  for (const char byte : block.substr(0, kBlockCrcBytes)) {
    crc = crc << 8U | static_cast<unsigned char>(byte);
  }
  return crc;
}

/// Whether kBlockHeadBytes look like the start of a block. That holds for one in 400 random places,
/// so the CRC is rarely compared, and rarely matches by chance.
bool MayBeginBlock(const char* head) {
  const auto byte = [head](std::size_t at) -> unsigned {
    return static_cast<unsigned char>(head[kBlockCrcBytes + at]);
  };
  // The timestamps take at least nine bytes, and less than 16 KiB for a thousand values.
  if (byte(0) > 4 || byte(1) < 9) return false;
  const bool has_long_length = byte(1) >= 0x80;
  return (!has_long_length || byte(2) < 0x80) && byte(has_long_length ? 3 : 2) >> 4U <= 2;
}

}  // namespace

void BlockFinder::Add(std::string_view bytes) {
  // No block has ended for so long that these bytes are the index, or the search has failed.
  if (pending_.size() >= kFoundBlockBytesMax) return;
  pending_ += bytes;
  if (offset_ == 0 && pending_.starts_with(kFileHeader)) {
    offset_ = kFileHeader.size();
    pending_.erase(0, offset_);
  }
  if (offset_ != 0) FindBlocks();
}

void BlockFinder::FindBlocks() {
  std::string_view block = pending_;
  std::size_t end = std::max(searched_, kBlockCrcBytes + 1);
  for (; end + kBlockHeadBytes <= block.size(); ++end) {
    if (!MayBeginBlock(block.data() + end)) continue;
    const std::size_t from = kBlockCrcBytes + summed_;
    crc_ = libdeflate_crc32(crc_, block.data() + from, end - from);
    summed_ = end - kBlockCrcBytes;
    if (crc_ != StoredCrcOf(block)) continue;
    layout_.Add(end, static_cast<ValueType>(block[kBlockCrcBytes]));
    offset_ += end;
    block.remove_prefix(end);
    end = kBlockCrcBytes;
    summed_ = crc_ = 0;
  }
  searched_ = end;
  pending_.erase(0, pending_.size() - block.size());
}

std::optional<Digest> BlockFinder::Finish(std::uint64_t index_offset) {
  if (offset_ == 0 || index_offset < offset_) return std::nullopt;
  // No block follows the last one, so its end is usually still unknown.
  if (const std::uint64_t size = index_offset - offset_; size > 0) {
    if (size <= kBlockCrcBytes || size > pending_.size()) return std::nullopt;
    const std::string_view block = std::string_view(pending_).substr(0, size);
    if (StoredCrcOf(block) != Crc32(block.substr(kBlockCrcBytes))) return std::nullopt;
    layout_.Add(size, static_cast<ValueType>(block[kBlockCrcBytes]));
  }
  return layout_.digest();
}

}  // namespace almanac::tsm
