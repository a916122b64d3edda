// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tsm/packed_index.h"

#include <cstdint>
#include <cstring>

#include <snappy.h>

#include "base/check.h"
#include "tsm/big_endian.h"
#include "tsm/index_reader.h"

namespace almanac::tsm {
namespace {

constexpr std::size_t kPackedFrameBytes = 32 << 10;

}  // namespace

std::size_t FindFirstIndexEntry(std::string_view bytes, TimeRange times) {
  // Search for the last byte of the entry's offset field, whose value is the header's length.
  constexpr std::size_t kMark = 23;
  constexpr auto kOffset = static_cast<char>(kFileHeader.size());
  for (std::size_t at = bytes.find(kOffset, kMark); at != std::string_view::npos;
       at = bytes.find(kOffset, at + 1)) {
    if (at - kMark + kIndexEntryBytes > bytes.size()) break;
    const char* const entry = &bytes[at - kMark];
    if (Load<std::uint64_t>(entry + 16) != kFileHeader.size()) continue;
    const TimeRange block{LoadTime(entry), LoadTime(entry + 8)};
    const std::uint32_t size = Load<std::uint32_t>(entry + 24);
    if (block.first <= block.last && times.Contains(block) && size > 4 && size <= kBlockBytesMax) {
      return at - kMark;
    }
  }
  return std::string_view::npos;
}

std::string Pack(std::string_view bytes) {
  std::string packed;
  std::string frame;
  for (std::size_t at = 0; at < bytes.size(); at += kPackedFrameBytes) {
    const std::string_view plain = bytes.substr(at, kPackedFrameBytes);
    snappy::Compress(plain.data(), plain.size(), &frame);
    packed += static_cast<char>(frame.size() >> 8);
    packed += static_cast<char>(frame.size() & 0xff);
    packed += frame;
  }
  return packed;
}

Result<std::size_t> PackedSource::Read(std::span<char> out) {
  if (read_ == frame_.size()) {
    if (packed_.empty()) return std::size_t{0};
    const std::size_t size = Load<std::uint16_t>(packed_);
    const bool is_whole = snappy::Uncompress(packed_.data() + 2, size, &frame_);
    CHECK(is_whole);
    packed_.remove_prefix(2 + size);
    read_ = 0;
  }
  const std::size_t count = frame_.copy(out.data(), out.size(), read_);
  read_ += count;
  return count;
}

}  // namespace almanac::tsm
