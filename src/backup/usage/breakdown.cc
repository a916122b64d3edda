// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/usage/breakdown.h"

#include <algorithm>
#include <utility>

#include "datanode/point_encoder.h"

namespace almanac::backup {
namespace {

/// The bytes that an index stores with each key: its length, its type and its number of blocks.
constexpr std::size_t kIndexKeyOverheadBytes = 5;
/// The estimated memory that a name needs in a map and later in the report, besides its text.
constexpr std::size_t kNameOverheadBytes = 300;

}  // namespace

void Breakdown::Add(std::string_view key, std::span<const tsm::IndexEntry> blocks) {
  const std::string_view series = datanode::KeyParts::Of(key).series;
  if (last_sums_ == nullptr || series != last_series_) {
    last_series_ = series;
    last_sums_ = AddSeries(series);
  }
  std::uint64_t bytes = 0;
  for (const tsm::IndexEntry& block : blocks) bytes += block.size;
  const std::uint64_t index_bytes =
      kIndexKeyOverheadBytes + key.size() + blocks.size() * tsm::kIndexEntryBytes;
  if (last_sums_ == nullptr) {
    unnamed_bytes_ += bytes + index_bytes;
    return;
  }
  last_sums_->bytes += bytes;
  last_sums_->index_bytes += index_bytes;
}

Breakdown::Sums* Breakdown::AddSeries(std::string_view series) {
  const datanode::KeyParts parts{series, {}};
  std::string name = parts.Measurement();
  auto found = measurements_.find(name);
  if (found == measurements_.end()) {
    if (is_full()) return nullptr;
    memory_bytes_ += kNameOverheadBytes + 2 * name.size();
    found = measurements_.try_emplace(std::move(name)).first;
  }
  Sums& sums = found->second;
  if (is_full()) return &sums;
  AddToCounter(series, &sums.series);
  for (const auto& [key, value] : parts.Tags()) {
    auto tag = sums.tags.find(key);
    if (tag == sums.tags.end()) {
      memory_bytes_ += kNameOverheadBytes + 2 * key.size();
      tag = sums.tags.try_emplace(std::string(key)).first;
    }
    AddToCounter(value, &tag->second);
  }
  return &sums;
}

void Breakdown::AddToCounter(std::string_view text, DistinctCounter* counter) {
  memory_bytes_ -= counter->memory_bytes();
  counter->Add(text);
  memory_bytes_ += counter->memory_bytes();
}

std::vector<MeasurementUsage> Breakdown::Measurements() const {
  std::vector<MeasurementUsage> list;
  list.reserve(measurements_.size());
  for (const auto& [name, sums] : measurements_) {
    MeasurementUsage usage{name, sums.bytes, sums.index_bytes, sums.series.Count()};
    // A tag cannot have more values than there are series, but its estimate can be higher.
    for (const auto& [key, values] : sums.tags) {
      usage.tags.push_back({datanode::UnescapeName(key), std::min(values.Count(), usage.series)});
    }
    std::ranges::stable_sort(usage.tags, std::greater(), &TagUsage::values);
    list.push_back(std::move(usage));
  }
  std::ranges::stable_sort(list, std::greater(), [](const MeasurementUsage& usage) {
    return usage.bytes + usage.index_bytes;
  });
  return list;
}

}  // namespace almanac::backup
