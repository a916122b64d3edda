// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Messages as tables: one row a field binds a number and a name of the schema to a member of a
// struct, and reading and writing follow from the rows.
//
// Layer: wire. Header-only templates behind the codecs; nothing above wire includes it. That the
// rows say the same as proto/almanac/*.proto is a test's business (schema_test.cc).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "wire/protobuf/value.h"

namespace almanac::wire {

// ---- Rows: a field's number, name, and how its member stands for presence.

/// Readers refuse a piece without it; always written.
template <typename T, typename V>
struct Required {
  std::uint32_t number;
  std::string_view name;
  V T::* member;
  static constexpr bool kIsRequired = true;
  static constexpr bool Accepts(WireType type) { return type == Value<V>::kType; }

  bool Decode(const Field& field, DecodeScope& scope, T* out) const {
    return Value<V>::Decode(field, scope, &(out->*member)) || scope.FailWithin(name);
  }
  void Encode(const T& message, BackwardWriter& out) const {
    Value<V>::Encode(number, message.*member, out);
  }
};

/// Absent is nullopt.
template <typename T, typename V>
struct Optional {
  std::uint32_t number;
  std::string_view name;
  std::optional<V> T::* member;
  static constexpr bool kIsRequired = false;
  static constexpr bool Accepts(WireType type) { return type == Value<V>::kType; }

  bool Decode(const Field& field, DecodeScope& scope, T* out) const {
    std::optional<V>& value = out->*member;
    if (!value) value = V();
    return Value<V>::Decode(field, scope, &*value) || scope.FailWithin(name);
  }
  void Encode(const T& message, BackwardWriter& out) const {
    if (message.*member) Value<V>::Encode(number, *(message.*member), out);
  }
};

enum class WriteDefault { kNo, kYes };

/// Absent reads as the member's default. Whether a default is written is a matter of what readers
/// expect.
template <typename T, typename V, WriteDefault kWrite = WriteDefault::kNo>
struct Defaulted {
  std::uint32_t number;
  std::string_view name;
  V T::* member;
  static constexpr bool kIsRequired = false;
  static constexpr bool Accepts(WireType type) { return type == Value<V>::kType; }

  bool Decode(const Field& field, DecodeScope& scope, T* out) const {
    return Value<V>::Decode(field, scope, &(out->*member)) || scope.FailWithin(name);
  }
  void Encode(const T& message, BackwardWriter& out) const {
    if (kWrite == WriteDefault::kYes || !(message.*member == V{})) {
      Value<V>::Encode(number, message.*member, out);
    }
  }
};

template <typename T, typename V>
Required(int, const char*, V T::*) -> Required<T, V>;
template <typename T, typename V>
Optional(int, const char*, std::optional<V> T::*) -> Optional<T, V>;
template <typename T, typename V>
Defaulted(int, const char*, V T::*) -> Defaulted<T, V>;

/// Any number of V in a vector.
template <typename T, typename V, typename List = std::vector<V>>
struct Repeated {
  std::uint32_t number;
  std::string_view name;
  List T::* member;
  static constexpr bool kIsRequired = false;
  static constexpr bool Accepts(WireType type) { return type == Value<V>::kType; }

  bool Decode(const Field& field, DecodeScope& scope, T* out) const {
    // Messages are charged for as they are decoded. An empty text takes two bytes of the input.
    if constexpr (!Message<V>) {
      if (!scope.Charge(2 * sizeof(V))) return scope.FailWithin(name);
    }
    V value{};
    if (!Value<V>::Decode(field, scope, &value)) return scope.FailWithin(name);
    (out->*member).push_back(std::move(value));
    return true;
  }
  void Encode(const T& message, BackwardWriter& out) const {
    const List& values = message.*member;
    for (std::size_t at = values.size(); at-- > 0;) Value<V>::Encode(number, values[at], out);
  }
};

template <typename T, typename V>
Repeated(int, const char*, std::vector<V> T::*) -> Repeated<T, V>;

/// Must be well formed, like anything else; then forgotten, and never written.
template <typename T, Message V>
struct Ignored {
  std::uint32_t number;
  std::string_view name;
  static constexpr bool kIsRequired = false;
  static constexpr bool Accepts(WireType type) { return type == WireType::kBytes; }

  bool Decode(const Field& field, DecodeScope& scope, T*) const {
    V value{};
    return Value<V>::Decode(field, scope, &value) || scope.FailWithin(name);
  }
  void Encode(const T&, BackwardWriter&) const {}
};

// ---- Messages.

/// Appends an unknown field in its shortest form, so that stricter readers than the writer's can
/// follow. Groups, and numbers that other readers refuse or that are ours, are dropped.
void KeepUnknown(const Field& field, std::string* kept);

template <typename T>
concept KeepsUnknown = requires { Layout<T>::kUnknown; };

namespace internal {

template <typename T>
inline constexpr std::size_t kRowCount = std::tuple_size_v<decltype(Layout<T>::kRows)>;

/// Runs the row that `field` belongs to; whether there is one. Sets its bit in `seen`. A known
/// field of another wire type is passed over, without a trace: kept, it would only confuse stricter
/// readers.
template <typename T, std::size_t... I>
bool DecodeRow(const Field& field, DecodeScope& scope, T* out, std::uint64_t* seen, bool* ok,
               std::index_sequence<I...>) {
  [[maybe_unused]] const auto decode = [&](std::size_t index, const auto& row) {
    if (row.number != field.number) return false;
    if (!row.Accepts(field.type)) return true;
    if (row.number >= kFirstOwnField && !scope.takes_own_fields) return true;
    *seen |= std::uint64_t{1} << index;
    *ok = row.Decode(field, scope, out);
    return true;
  };
  return (decode(I, std::get<I>(Layout<T>::kRows)) || ...);
}

/// The first required field that is not in `seen`; empty if all are.
template <typename T, std::size_t... I>
std::string_view FirstMissing(std::uint64_t seen, std::index_sequence<I...>) {
  std::string_view missing;
  [[maybe_unused]] const auto check = [&](std::size_t index, const auto& row) {
    if (!row.kIsRequired || (seen >> index & 1U) != 0) return false;
    missing = row.name;
    return true;
  };
  (void)(check(I, std::get<I>(Layout<T>::kRows)) || ...);
  return missing;
}

template <typename T, std::size_t... I>
void EncodeRows(const T& message, BackwardWriter& out, std::index_sequence<I...>) {
  (std::get<kRowCount<T> - 1 - I>(Layout<T>::kRows).Encode(message, out), ...);
}

}  // namespace internal

/// Reads one piece of a message into `out`, over what is there. False with scope.error set, and
/// `out` half read, where a required field is missing in this piece, however deep.
template <typename T>
bool DecodeMessage(std::string_view bytes, DecodeScope& scope, T* out) {
  constexpr auto kIndexes = std::make_index_sequence<internal::kRowCount<T>>();
  FieldReader reader(bytes);
  Field field;
  std::uint64_t seen = 0;
  std::string unknown;
  while (reader.Next(&field)) {
    bool ok = true;
    const bool is_known = internal::DecodeRow(field, scope, out, &seen, &ok, kIndexes);
    if (!ok) return false;
    if constexpr (KeepsUnknown<T>) {
      if (!is_known) KeepUnknown(field, &unknown);
    }
  }
  if (!reader.error().empty()) return scope.Fail(reader.error());
  const std::string_view missing = internal::FirstMissing<T>(seen, kIndexes);
  if (!missing.empty())
    return scope.Fail("required field \"" + std::string(missing) + "\" not set");
  if constexpr (KeepsUnknown<T>) {
    if (!unknown.empty()) {
      const std::string_view before = (out->*Layout<T>::kUnknown).view();
      // Of a message in thousands of pieces each one copies what all before it brought.
      if (!before.empty() && !scope.Charge(before.size())) return false;
      std::string all(before);
      out->*Layout<T>::kUnknown = all.append(unknown);
    }
  }
  return true;
}

/// Writes the fields of a message, in the order of their numbers, then those that we don't know.
template <typename T>
void EncodeMessage(const T& message, BackwardWriter& out) {
  if constexpr (KeepsUnknown<T>) out.Raw((message.*Layout<T>::kUnknown).view());
  internal::EncodeRows(message, out, std::make_index_sequence<internal::kRowCount<T>>());
}

}  // namespace almanac::wire
