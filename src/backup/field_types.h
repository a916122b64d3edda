// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The types of a shard's fields. A node refuses files that give a measurement's field two types,
// even in different series.
//
// Layer: backup.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "backup/spooled_file.h"
#include "base/error.h"
#include "tsm/block.h"
#include "tsm/index_reader.h"

namespace almanac::backup {

/// Returns the name that InfluxQL uses for the type, such as "float".
[[nodiscard]] std::string NameOfType(tsm::ValueType type);
[[nodiscard]] std::optional<tsm::ValueType> ParseTypeName(std::string_view name);

/// Reads only the index of the TSM file, and calls `visit` at each key.
[[nodiscard]] Status ForEachKey(const SpooledFile& file,
                                const std::function<void(const tsm::IndexReader&)>& visit);

struct TypeConflict {
  std::string field;  ///< For a message: `field "x" of measurement "t"`, in printable ASCII.
  tsm::ValueType kept = tsm::ValueType::kFloat;
  std::vector<std::string> others;  ///< The names of the types that conflict with `kept`.
};

/// Tracks the type of each field across TSM files. The first type that is seen for a field is its
/// kept type, and any other type conflicts with it. Thread-compatible.
class FieldTypes {
 public:
  /// Records the fields of the file. Returns each type that a key in the file has although its
  /// field has a different kept type.
  [[nodiscard]] Result<std::set<tsm::ValueType>> Add(const SpooledFile& file);
  /// Returns whether the key's field is known, and has a kept type other than `type`.
  [[nodiscard]] bool HasConflictingType(std::string_view key, tsm::ValueType type) const;
  /// Makes the last type that was seen for each field its kept type. Returns whether any changed.
  [[nodiscard]] bool KeepLatestTypes();
  /// Returns the first ten fields that have conflicting types.
  [[nodiscard]] std::vector<TypeConflict> Conflicts() const;

 private:
  struct Field {
    tsm::ValueType kept;
    tsm::ValueType latest;
    std::set<tsm::ValueType> conflicting{};
  };
  using Fields = std::map<std::string, Field, std::less<>>;

  std::map<std::string, Fields, std::less<>> measurements_;  ///< By escaped name.
};

}  // namespace almanac::backup
