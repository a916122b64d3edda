// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What one field of a message holds: how each type of ours is read from the wire and written to it.
//
// Layer: wire, private to the codecs. Messages as tables are in layout.h.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/limits.h"
#include "base/strong_id.h"
#include "wire/protobuf/backward_writer.h"
#include "wire/protobuf/field_reader.h"

namespace almanac::wire {

/// The rows of T: `static constexpr auto kRows = std::tuple{...}` in the order of their numbers.
/// Optionally `static constexpr auto kUnknown = &T::member`: where fields go that no row names.
/// Optionally `static constexpr std::size_t kModelBytes`: what the model makes of one, where that
/// is much larger than T.
template <typename T>
struct Layout;

template <typename T>
concept Message = requires { Layout<T>::kRows; };

/// The first number that is ours. What stands under such a number in bytes from outside is dropped:
/// it can't be kept as unknown, or it would come back from our own snapshot as something that we
/// wrote.
inline constexpr std::uint64_t kFirstOwnField = 1000;

/// What decoding one body shares between its messages.
struct DecodeScope {
  /// About what the decoded structs may still take in memory: a message of four bytes can ask for
  /// hundreds.
  std::size_t bytes_left = limits::kDecodedBytesMax;
  /// Whether the bytes are ours, so that fields from kFirstOwnField on mean something.
  bool takes_own_fields = false;
  /// On failure; `path` has the fields that lead to it, outermost first, each followed by ": ".
  std::string error;
  std::string path;

  bool Fail(std::string what) {
    error = std::move(what);
    return false;
  }
  bool FailWithin(std::string_view field) {
    path.insert(0, std::string(field) + ": ");
    return false;
  }
  bool Charge(std::size_t bytes) {
    if (bytes > bytes_left) return Fail("too many messages");
    bytes_left -= bytes;
    return true;
  }
};

template <typename T>
[[nodiscard]] bool DecodeMessage(std::string_view bytes, DecodeScope& scope, T* out);
template <typename T>
void EncodeMessage(const T& message, BackwardWriter& out);

template <typename V>
struct Varint {
  static constexpr WireType kType = WireType::kVarint;
  // Too wide a number is cut, as the protocol's readers do.
  static bool Decode(const Field& field, DecodeScope&, V* out) {
    *out = static_cast<V>(field.scalar);
    return true;
  }
  // Negative numbers are written with 64 bits, whatever their type.
  static void Encode(std::uint32_t number, V value, BackwardWriter& out) {
    out.VarintField(number, static_cast<std::uint64_t>(static_cast<std::int64_t>(value)));
  }
};

template <typename V>
struct Value;

template <>
struct Value<std::int64_t> : Varint<std::int64_t> {};
template <>
struct Value<std::int32_t> : Varint<std::int32_t> {};
template <>
struct Value<std::uint64_t> : Varint<std::uint64_t> {};
template <>
struct Value<std::uint32_t> : Varint<std::uint32_t> {};
template <>
struct Value<bool> : Varint<bool> {};  // Anything but 0 is true.

template <typename Tag>
struct Value<StrongId<Tag>> {
  static constexpr WireType kType = WireType::kVarint;
  static bool Decode(const Field& field, DecodeScope&, StrongId<Tag>* out) {
    *out = StrongId<Tag>(field.scalar);
    return true;
  }
  static void Encode(std::uint32_t number, StrongId<Tag> value, BackwardWriter& out) {
    out.VarintField(number, value.value());
  }
};

template <>
struct Value<std::string> {
  static constexpr WireType kType = WireType::kBytes;
  static bool Decode(const Field& field, DecodeScope&, std::string* out) {
    out->assign(field.bytes);
    return true;
  }
  static void Encode(std::uint32_t number, std::string_view value, BackwardWriter& out) {
    out.BytesField(number, value);
  }
};

// Groups and clients: of any other length the message is refused.
template <>
struct Value<std::array<std::uint8_t, 16>> {
  static constexpr WireType kType = WireType::kBytes;
  static bool Decode(const Field& field, DecodeScope& scope, std::array<std::uint8_t, 16>* out);
  static void Encode(std::uint32_t number, const std::array<std::uint8_t, 16>& value,
                     BackwardWriter& out);
};

template <Message T>
struct Value<T> {
  static constexpr WireType kType = WireType::kBytes;
  /// With what a growing vector keeps in reserve.
  static constexpr std::size_t kBytes = [] {
    std::size_t bytes = 2 * sizeof(T) + 64;
    if constexpr (requires { Layout<T>::kModelBytes; }) bytes += Layout<T>::kModelBytes;
    return bytes;
  }();
  // Into what is there already: a message in several pieces is merged. Each piece must be complete
  // in itself.
  static bool Decode(const Field& field, DecodeScope& scope, T* out) {
    return scope.Charge(kBytes) && DecodeMessage(field.bytes, scope, out);
  }
  static void Encode(std::uint32_t number, const T& value, BackwardWriter& out) {
    const std::size_t mark = out.size();
    EncodeMessage(value, out);
    out.CloseMessage(number, mark);
  }
};

}  // namespace almanac::wire
