// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The values of one key, sorted by time, and how the values from two files are merged.
//
// Layer: supervisor/copies. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "tsm/block.h"

namespace almanac::supervisor::copies {

/// Identifies a file of one copy within a comparison. 0 is none.
using FileNumber = std::uint32_t;

/// Identifies a *column*: the values of one key with one type. If two copies give a key different
/// types, they have different columns, whose values are never equal.
struct ColumnName {
  std::string_view key;
  tsm::ValueType type = tsm::ValueType::kFloat;
  friend auto operator<=>(const ColumnName&, const ColumnName&) = default;
};

/// The values [at, end) of a column.
struct ValueSlice {
  const tsm::Column* column = nullptr;
  std::size_t at = 0;
  std::size_t end = 0;
  FileNumber only_file = 0;
  /// The file of each value in the column, or null if all values are from `only_file`.
  const FileNumber* files = nullptr;

  [[nodiscard]] bool empty() const { return at == end; }
  // These describe the first value of the slice.
  [[nodiscard]] std::int64_t time() const { return column->times[at]; }
  [[nodiscard]] std::uint64_t bits() const { return column->values[at]; }
  [[nodiscard]] bool is_text() const { return column->type == tsm::ValueType::kString; }
  [[nodiscard]] std::string_view text() const { return is_text() ? column->string_at(at) : ""; }
  [[nodiscard]] FileNumber file() const { return files != nullptr ? files[at] : only_file; }
};

struct MergedValues {
  tsm::Column column;
  std::vector<FileNumber> files;

  /// Replaces the contents with the union of two slices, which must not point into this object. If
  /// several values have the same time, the last one in `newer` wins, or else the last in `older`.
  void Overlay(tsm::ValueType type, ValueSlice older, ValueSlice newer) {
    column.Reset(type);
    files.clear();
    while (!older.empty() || !newer.empty()) {
      const bool is_older = newer.empty() || (!older.empty() && older.time() <= newer.time());
      ValueSlice& next = is_older ? older : newer;
      if (!column.empty() && column.times.back() == next.time()) {
        column.times.pop_back();
        column.values.pop_back();
        files.pop_back();
      }
      if (next.is_text()) {
        column.AddString(next.time(), next.text());
      } else {
        column.Add(next.time(), next.bits());
      }
      files.push_back(next.file());
      ++next.at;
    }
  }
  [[nodiscard]] ValueSlice slice() const { return {&column, 0, column.size(), 0, files.data()}; }
};

}  // namespace almanac::supervisor::copies
