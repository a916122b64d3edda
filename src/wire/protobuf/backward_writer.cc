// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/protobuf/backward_writer.h"

#include <algorithm>
#include <array>
#include <cstring>

namespace almanac::wire {

BackwardWriter::BackwardWriter(std::size_t capacity)
    : capacity_(capacity),
      begin_(capacity),
      buffer_(std::make_unique_for_overwrite<char[]>(capacity)) {}

char* BackwardWriter::Extend(std::size_t bytes) {
  if (bytes > begin_) {
    const std::size_t used = size();
    const std::size_t capacity = std::max(2 * capacity_, used + bytes);
    auto buffer = std::make_unique_for_overwrite<char[]>(capacity);
    std::memcpy(buffer.get() + capacity - used, buffer_.get() + begin_, used);
    buffer_ = std::move(buffer);
    capacity_ = capacity;
    begin_ = capacity - used;
  }
  begin_ -= bytes;
  return buffer_.get() + begin_;
}

void BackwardWriter::Raw(std::string_view bytes) {
  if (!bytes.empty()) std::memcpy(Extend(bytes.size()), bytes.data(), bytes.size());
}

void BackwardWriter::Varint(std::uint64_t value) {
  std::array<char, 10> bytes;
  std::size_t count = 0;
  while (value >= 0x80) {
    bytes[count++] = static_cast<char>((value & 0x7FU) | 0x80U);
    value >>= 7;
  }
  bytes[count++] = static_cast<char>(value);
  std::memcpy(Extend(count), bytes.data(), count);
}

void BackwardWriter::Fixed64Field(std::uint32_t number, std::uint64_t value) {
  char* out = Extend(8);
  for (int i = 0; i < 8; ++i) out[i] = static_cast<char>((value >> (8 * i)) & 0xFFU);
  Tag(number, WireType::kFixed64);
}

void BackwardWriter::Fixed32Field(std::uint32_t number, std::uint32_t value) {
  char* out = Extend(4);
  for (int i = 0; i < 4; ++i) out[i] = static_cast<char>((value >> (8 * i)) & 0xFFU);
  Tag(number, WireType::kFixed32);
}

}  // namespace almanac::wire
