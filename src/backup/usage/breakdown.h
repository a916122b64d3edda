// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Sums up the keys of TSM files by measurement: bytes, series, and the values of each tag.
//
// Layer: backup. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backup/usage/distinct_counter.h"
#include "tsm/index_reader.h"

namespace almanac::backup {

struct TagUsage {
  std::string key;
  std::uint64_t values = 0;
};

struct MeasurementUsage {
  std::string name;
  std::uint64_t bytes = 0;  ///< The size of its blocks of values.
  /// The size of its keys in the files' indexes, which grows with the number of series.
  std::uint64_t index_bytes = 0;
  std::uint64_t series = 0;
  std::vector<TagUsage> tags{};  ///< Sorted by number of values, descending.
};

/// Accumulates the usage of each measurement in bounded memory. Thread-compatible.
class Breakdown {
 public:
  /// The default limit. It is enough for about 200,000 small measurements, or for 2,000 counters of
  /// series or tag values that each exceed 4,096.
  static constexpr std::size_t kMemoryBytes = 128 << 20;

  explicit Breakdown(std::size_t memory_bytes_max = kMemoryBytes)
      : memory_bytes_max_(memory_bytes_max) {}

  /// Adds one key of a TSM file's index, with the entries of its blocks.
  void Add(std::string_view key, std::span<const tsm::IndexEntry> blocks);
  /// Returns the measurements, the largest first.
  [[nodiscard]] std::vector<MeasurementUsage> Measurements() const;
  /// True once the memory is used up. From then on it counts no more series or tag values, and the
  /// bytes of further measurements go to unnamed_bytes().
  [[nodiscard]] bool is_full() const { return memory_bytes_ > memory_bytes_max_; }
  [[nodiscard]] std::uint64_t unnamed_bytes() const { return unnamed_bytes_; }

 private:
  struct Sums {
    std::uint64_t bytes = 0;
    std::uint64_t index_bytes = 0;
    DistinctCounter series;
    std::map<std::string, DistinctCounter, std::less<>> tags;  ///< By escaped key.
  };

  /// Counts the series and its tags, and returns the sums of its measurement. Returns null for a
  /// new measurement once the memory is used up.
  [[nodiscard]] Sums* AddSeries(std::string_view series);
  void AddToCounter(std::string_view text, DistinctCounter* counter);

  const std::size_t memory_bytes_max_;
  std::size_t memory_bytes_ = 0;
  std::uint64_t unnamed_bytes_ = 0;
  std::map<std::string, Sums, std::less<>> measurements_;
  // The keys of a series follow each other, so the last series is remembered.
  std::string last_series_;
  Sums* last_sums_ = nullptr;
};

}  // namespace almanac::backup
