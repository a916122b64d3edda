// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes protobuf back to front.
//
// Layer: wire. A message's length stands before the message: written last to first, every length is
// known when its turn comes, so one pass does, without a second walk for sizes and without nested
// buffers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "wire/protobuf/field_reader.h"

namespace almanac::wire {

/// Everything is put *before* what was written so far: the last field of a message first, and of
/// each field the value before its tag. Thread-compatible.
class BackwardWriter {
 public:
  explicit BackwardWriter(std::size_t capacity = 256);

  void Raw(std::string_view bytes);
  void Varint(std::uint64_t value);
  void Tag(std::uint32_t number, WireType type) {
    Varint(std::uint64_t{number} << 3 | static_cast<std::uint64_t>(type));
  }

  void VarintField(std::uint32_t number, std::uint64_t value) {
    Varint(value);
    Tag(number, WireType::kVarint);
  }
  void BytesField(std::uint32_t number, std::string_view value) {
    Raw(value);
    CloseMessage(number, size() - value.size());
  }
  void Fixed64Field(std::uint32_t number, std::uint64_t value);
  void Fixed32Field(std::uint32_t number, std::uint32_t value);

  /// Makes all that was written since size() was `mark` the value of an embedded message.
  void CloseMessage(std::uint32_t number, std::size_t mark) {
    Varint(size() - mark);
    Tag(number, WireType::kBytes);
  }

  [[nodiscard]] std::size_t size() const { return capacity_ - begin_; }
  /// All that was written; valid until the next write.
  [[nodiscard]] std::string_view view() const { return {buffer_.get() + begin_, size()}; }
  [[nodiscard]] std::string str() const { return std::string(view()); }
  void Clear() { begin_ = capacity_; }

 private:
  /// Makes room for `bytes` more and moves the beginning there.
  char* Extend(std::size_t bytes);

  std::size_t capacity_;
  std::size_t begin_;
  std::unique_ptr<char[]> buffer_;
};

}  // namespace almanac::wire
