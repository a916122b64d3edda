// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/protobuf/field_reader.h"

#include <cstddef>

namespace almanac::wire {
namespace {

constexpr int kVarintBytesMax = 10;

/// Takes `width` little-endian bytes off the front.
bool ReadFixed(std::string_view* bytes, std::size_t width, std::uint64_t* value) {
  if (bytes->size() < width) return false;
  *value = 0;
  for (std::size_t i = 0; i < width; ++i) {
    *value |= static_cast<std::uint64_t>(static_cast<unsigned char>((*bytes)[i])) << (8 * i);
  }
  bytes->remove_prefix(width);
  return true;
}

/// Takes a length and that many bytes off the front.
bool ReadDelimited(std::string_view* bytes, std::string_view* value) {
  std::uint64_t length = 0;
  if (!ReadVarint(bytes, &length) || length > bytes->size()) return false;
  *value = bytes->substr(0, static_cast<std::size_t>(length));
  bytes->remove_prefix(static_cast<std::size_t>(length));
  return true;
}

}  // namespace

bool ReadVarint(std::string_view* bytes, std::uint64_t* value) {
  std::uint64_t result = 0;
  for (int i = 0; i < kVarintBytesMax && static_cast<std::size_t>(i) < bytes->size(); ++i) {
    const auto byte = static_cast<unsigned char>((*bytes)[static_cast<std::size_t>(i)]);
    // Nine bytes hold 63 bits: of the tenth only one is left.
    if (i == kVarintBytesMax - 1 && byte > 1) return false;
    result |= static_cast<std::uint64_t>(byte & 0x7FU) << (7 * i);
    if ((byte & 0x80U) == 0) {
      bytes->remove_prefix(static_cast<std::size_t>(i) + 1);
      *value = result;
      return true;
    }
  }
  return false;
}

bool FieldReader::Next(Field* field) {
  if (rest_.empty() || !error_.empty()) return false;
  std::uint64_t tag = 0;
  if (!ReadVarint(&rest_, &tag)) return FailAtEnd();
  field->number = tag >> 3;
  field->type = static_cast<WireType>(tag & 7U);
  return ReadValue(field);
}

bool FieldReader::ReadValue(Field* field) {
  switch (field->type) {
    case WireType::kVarint:
      return ReadVarint(&rest_, &field->scalar) || FailAtEnd();
    case WireType::kFixed64:
      return ReadFixed(&rest_, 8, &field->scalar) || FailAtEnd();
    case WireType::kFixed32:
      return ReadFixed(&rest_, 4, &field->scalar) || FailAtEnd();
    case WireType::kBytes:
      return ReadDelimited(&rest_, &field->bytes) || FailAtEnd();
    case WireType::kStartGroup:
      return SkipGroup() || FailAtEnd();
    case WireType::kEndGroup:
      break;
  }
  error_ = "proto: can't skip unknown wire type " + std::to_string(static_cast<int>(field->type));
  return false;
}

/// To behind the end of the group whose start has just been read. Groups nest without any bound, so
/// depth is a number here and not the depth of a recursion. Which number closes which group is not
/// checked, as no reader does.
bool FieldReader::SkipGroup() {
  std::uint64_t depth = 1;
  while (depth > 0) {
    std::uint64_t tag = 0;
    std::uint64_t scalar = 0;
    std::string_view bytes;
    if (!ReadVarint(&rest_, &tag)) return false;
    bool is_whole = true;
    switch (static_cast<WireType>(tag & 7U)) {
      case WireType::kVarint:
        is_whole = ReadVarint(&rest_, &scalar);
        break;
      case WireType::kFixed64:
        is_whole = ReadFixed(&rest_, 8, &scalar);
        break;
      case WireType::kFixed32:
        is_whole = ReadFixed(&rest_, 4, &scalar);
        break;
      case WireType::kBytes:
        is_whole = ReadDelimited(&rest_, &bytes);
        break;
      case WireType::kStartGroup:
        ++depth;
        break;
      case WireType::kEndGroup:
        --depth;
        break;
      default:
        is_whole = false;
    }
    if (!is_whole) return false;
  }
  return true;
}

bool FieldReader::FailAtEnd() {
  error_ = "unexpected EOF";
  return false;
}

}  // namespace almanac::wire
