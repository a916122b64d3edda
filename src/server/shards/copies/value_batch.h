// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Values of the source, held in a buffer of fixed size while they are looked up in other passes.
//
// Layer: server/shards. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/shards/copies/file_walk.h"
#include "tsm/block.h"

namespace almanac::server::copies {

/// What a pass found at a value's key and time.
enum class Sighting : std::uint8_t { kNothing, kSame, kOther };

/// First Add() the values and call Sort(). Then, for each pass, call ResetSightings() and Match().
/// Thread-compatible.
class ValueBatch {
 public:
  struct Value {
    std::int64_t time;
    std::uint64_t bits;  ///< For a string, its offset in the buffer and its length.
    std::uint32_t column;
    std::uint32_t order;
    Sighting sighting;
    bool is_missing;  ///< For the caller.
  };
  struct ColumnName {
    std::string_view key;
    tsm::ValueType type;
    friend bool operator==(const ColumnName&, const ColumnName&) = default;
  };

  static constexpr std::size_t kValueBytes = sizeof(Value);
  /// What a key costs beside its text, mostly outside the buffer.
  static constexpr std::size_t kKeyBytes = 96;

  /// `buffer` is aligned for a Value, is under 4 GiB, and outlives the batch.
  explicit ValueBatch(std::span<char> buffer) : buffer_(buffer), text_start_(buffer.size()) {}

  void Clear();
  /// Adds value `at` of the block's `column`. False if the batch is full.
  [[nodiscard]] bool Add(const tsm::Block& block, const tsm::Column& column, std::size_t at);
  /// Sorts by column and time. Of several values for one time, the last that was added remains.
  void Sort();

  void ResetSightings();
  /// Updates the sightings of the values that the block has a time for.
  [[nodiscard]] Status Match(const VisitedBlock& visited);
  void EraseIf(bool (*is_erased)(const Value&));

  [[nodiscard]] std::span<Value> values() const {
    return {reinterpret_cast<Value*>(buffer_.data()), size_};
  }
  [[nodiscard]] const ColumnName& NameOf(const Value& value) const { return names_[value.column]; }
  /// Empty unless the value is a string.
  [[nodiscard]] std::string_view TextOf(const Value& value) const;

 private:
  struct NameHash {
    std::size_t operator()(const ColumnName& name) const {
      return std::hash<std::string_view>()(name.key);
    }
  };

  [[nodiscard]] bool HasRoom(std::size_t bytes) const;
  std::string_view Store(std::string_view text);

  /// Values fill it from the front, and keys and strings from the back.
  const std::span<char> buffer_;
  std::size_t size_ = 0;
  std::size_t text_start_;
  std::vector<ColumnName> names_;
  std::unordered_map<ColumnName, std::uint32_t, NameHash> columns_;
};

}  // namespace almanac::server::copies
