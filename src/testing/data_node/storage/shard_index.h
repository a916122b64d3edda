// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The series and fields that queries can find in one shard of a fake data node. Values outside the
// index stay in the shard's files, but no query returns them.
//
// Layer: testing.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/os/file_system.h"
#include "testing/data_node/storage/shard_file.h"

namespace almanac::testing {

/// Thread-compatible.
class ShardIndex {
 public:
  /// A persistent index (tsi1) is read from `directory` and trusted. The other kind (inmem) starts
  /// empty.
  ShardIndex(FileSystem& files, std::string directory, bool is_persistent);

  /// kRejected, without a change, if a field has another type in this shard.
  [[nodiscard]] Status Add(const KeyedValues& values);
  void AddSeries(const std::string& series) { is_changed_ |= series_.insert(series).second; }
  void Hide(const std::set<std::string>& series);
  /// Writes the changes of a persistent index to its files.
  [[nodiscard]] Status Save();

  [[nodiscard]] bool Shows(const std::string& key) const;
  [[nodiscard]] std::optional<tsm::ValueType> TypeOf(const std::string& measurement,
                                                     const std::string& field) const;
  [[nodiscard]] const std::set<std::string>& series() const { return series_; }
  [[nodiscard]] std::size_t field_count() const { return types_.size(); }
  [[nodiscard]] bool is_persistent() const { return is_persistent_; }
  /// It has to be built from the shard's values.
  [[nodiscard]] bool is_missing() const { return types_.empty(); }

 private:
  FileSystem& files_;
  const std::string directory_;
  const bool is_persistent_;
  bool is_changed_ = false;
  std::set<std::string> series_;
  /// By measurement and field.
  std::map<std::pair<std::string, std::string>, tsm::ValueType> types_;
};

}  // namespace almanac::testing
