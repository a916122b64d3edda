// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the fields of one protobuf message from bytes, exactly as tolerant as the protocol's
// readers are.
//
// Layer: wire. Copies nothing, allocates nothing but an error's text, never recurses.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace almanac::wire {

/// The low three bits of a tag. 6 and 7 mean nothing and end the reading.
enum class WireType : std::uint8_t {
  kVarint = 0,
  kFixed64 = 1,
  kBytes = 2,
  kStartGroup = 3,
  kEndGroup = 4,
  kFixed32 = 5,
};

/// One field as it stands in a message.
struct Field {
  std::uint64_t number = 0;
  WireType type = WireType::kVarint;
  std::uint64_t scalar = 0;  ///< Of kVarint, kFixed64 and kFixed32.
  std::string_view bytes;    ///< Of kBytes.
};

/// Takes one message apart, field by field. Views point into the message. Thread-compatible.
///
/// Tolerated because the protocol's readers do: varints of up to ten bytes however small their
/// value, field numbers of any size (0 too), groups around anything that is itself well formed.
class FieldReader {
 public:
  explicit FieldReader(std::string_view message) : rest_(message) {}

  /// False at the end of the message, and where it can't be read on: then error() says why.
  [[nodiscard]] bool Next(Field* field);

  /// Empty while all was well. The texts are those that users of the protocol know ("unexpected
  /// EOF").
  [[nodiscard]] const std::string& error() const { return error_; }

  /// What Next() has not read yet.
  [[nodiscard]] std::string_view rest() const { return rest_; }

 private:
  bool ReadValue(Field* field);
  bool SkipGroup();
  bool FailAtEnd();

  std::string_view rest_;
  std::string error_;
};

/// Takes a varint off the front of `bytes`; false if it is cut off, longer than ten bytes or wider
/// than 64 bits.
[[nodiscard]] bool ReadVarint(std::string_view* bytes, std::uint64_t* value);

}  // namespace almanac::wire
