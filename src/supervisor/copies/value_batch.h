// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The differences that a join has found, held in a buffer of fixed size until they are confirmed.
//
// Layer: supervisor/copies. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "supervisor/copies/operation.h"
#include "supervisor/copies/value_slice.h"

namespace almanac::supervisor::copies {

/// Values are added in the order of their columns and times. Thread-compatible.
class ValueBatch {
 public:
  struct Value {
    std::int64_t time = 0;
    std::uint64_t bits = 0;  ///< For a string, its offset in the buffer and its length.
    std::uint32_t column = 0;
    Both<FileNumber> file{};    ///< The last file that has a value at this time.
    Both<bool> is_same{};       ///< That file has this value.
    Side side = Side::kSource;  ///< The copy that it was taken from.
    bool is_stale = false;      ///< A client has overwritten or deleted it since.

    [[nodiscard]] bool is_settled() const { return is_same.source && is_same.destination; }
  };

  /// `buffer` is aligned for a Value, is under 4 GiB, and outlives the batch.
  explicit ValueBatch(std::span<char> buffer) : buffer_(buffer), text_start_(buffer.size()) {}

  void Clear();
  /// Adds the first value of `slice`, which the other side lacks or has differently in
  /// `other_file`. False if the batch is full.
  [[nodiscard]] bool Add(const ColumnName& name, Side side, const ValueSlice& slice,
                         FileNumber other_file);

  [[nodiscard]] std::span<Value> values() const {
    return {reinterpret_cast<Value*>(buffer_.data()), size_};
  }
  [[nodiscard]] const ColumnName& NameOf(const Value& value) const { return names_[value.column]; }
  /// Empty unless the value is a string.
  [[nodiscard]] std::string_view TextOf(const Value& value) const;
  /// Of its key, time and value. It is valid only within this process.
  [[nodiscard]] std::uint64_t HashOf(const Value& value) const;

 private:
  std::string_view Store(std::string_view text);

  /// Values fill it from the front, and keys and strings from the back.
  const std::span<char> buffer_;
  std::size_t size_ = 0;
  std::size_t text_start_;
  std::vector<ColumnName> names_;
};

}  // namespace almanac::supervisor::copies
