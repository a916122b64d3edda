// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Values of one key in the order of their times, and how those of two files combine.
//
// Layer: server/shards. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "tsm/block.h"

namespace almanac::server::copies {

/// Identifies a file of one copy within a comparison. 0 is none.
using FileNumber = std::uint32_t;

/// Copies may disagree about a key's type. Its values then have nothing in common.
struct ColumnName {
  std::string_view key;
  tsm::ValueType type = tsm::ValueType::kFloat;
  friend auto operator<=>(const ColumnName&, const ColumnName&) = default;
};

/// The values [at, end) of a column.
struct ValueRun {
  const tsm::Column* column = nullptr;
  std::size_t at = 0;
  std::size_t end = 0;
  FileNumber only_file = 0;
  const FileNumber* files = nullptr;  ///< For each value of the column, unless all have one file.

  [[nodiscard]] bool empty() const { return at == end; }
  // Of the first value.
  [[nodiscard]] std::int64_t time() const { return column->times[at]; }
  [[nodiscard]] std::uint64_t bits() const { return column->values[at]; }
  [[nodiscard]] bool is_text() const { return column->type == tsm::ValueType::kString; }
  [[nodiscard]] std::string_view text() const { return is_text() ? column->string_at(at) : ""; }
  [[nodiscard]] FileNumber file() const { return files != nullptr ? files[at] : only_file; }
};

struct MergedValues {
  tsm::Column column;
  std::vector<FileNumber> files;

  /// Becomes the union of two runs that lie elsewhere. For one time, the last value of `newer`
  /// counts, or else the last of `older`.
  void Overlay(tsm::ValueType type, ValueRun older, ValueRun newer) {
    column.Reset(type);
    files.clear();
    while (!older.empty() || !newer.empty()) {
      const bool is_older = newer.empty() || (!older.empty() && older.time() <= newer.time());
      ValueRun& next = is_older ? older : newer;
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
  [[nodiscard]] ValueRun run() const { return {&column, 0, column.size(), 0, files.data()}; }
};

}  // namespace almanac::server::copies
