// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/value_batch.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

namespace almanac::server::copies {
namespace {

std::pair<std::uint32_t, std::int64_t> PlaceOf(const ValueBatch::Value& value) {
  return {value.column, value.time};
}

}  // namespace

void ValueBatch::Clear() {
  size_ = 0;
  text_start_ = buffer_.size();
  names_.clear();
  columns_.clear();
}

bool ValueBatch::HasRoom(std::size_t bytes) const {
  return size_ * kValueBytes + names_.size() * kKeyBytes + bytes <= text_start_;
}

std::string_view ValueBatch::Store(std::string_view text) {
  text_start_ -= text.size();
  std::ranges::copy(text, buffer_.data() + text_start_);
  return {buffer_.data() + text_start_, text.size()};
}

bool ValueBatch::Add(const tsm::Block& block, const tsm::Column& column, std::size_t at) {
  const ColumnName name{block.key, block.type};
  std::uint32_t number = size_ > 0 ? values().back().column : 0;
  if (size_ == 0 || names_[number] != name) {
    auto found = columns_.find(name);
    if (found == columns_.end()) {
      if (!HasRoom(kKeyBytes + name.key.size())) return false;
      names_.push_back({Store(name.key), name.type});
      found = columns_.emplace(names_.back(), static_cast<std::uint32_t>(names_.size() - 1)).first;
    }
    number = found->second;
  }
  const bool is_string = name.type == tsm::ValueType::kString;
  const std::string_view text = is_string ? column.string_at(at) : std::string_view();
  if (!HasRoom(kValueBytes + text.size())) return false;
  Store(text);
  const std::uint64_t bits =
      is_string ? std::uint64_t{text_start_} << 32 | text.size() : column.values[at];
  std::construct_at(values().data() + size_,
                    Value{column.times[at], bits, number, static_cast<std::uint32_t>(size_),
                          Sighting::kNothing, false});
  ++size_;
  return true;
}

void ValueBatch::Sort() {
  const auto is_before = [](const Value& a, const Value& b) {
    return std::tie(a.column, a.time, b.order) < std::tie(b.column, b.time, a.order);
  };
  const std::span<Value> all = values();
  if (!std::ranges::is_sorted(all, is_before)) std::ranges::sort(all, is_before);
  size_ -= std::ranges::unique(all, {}, PlaceOf).size();
}

void ValueBatch::ResetSightings() {
  for (Value& value : values()) value.sighting = Sighting::kNothing;
}

Status ValueBatch::Match(const VisitedBlock& visited) {
  const tsm::Block& block = visited.block;
  const auto found = columns_.find({block.key, block.type});
  if (found == columns_.end()) return {};
  const std::span<Value> all = values();
  const std::span<Value> wanted(
      std::ranges::lower_bound(all, std::pair(found->second, block.times.first), {}, PlaceOf),
      std::ranges::upper_bound(all, std::pair(found->second, block.times.last), {}, PlaceOf));
  if (wanted.empty()) return {};
  const auto decoded = visited.Values();
  if (!decoded) return tl::unexpected(decoded.error());
  const tsm::Column& column = **decoded;
  const bool has_strings = column.type == tsm::ValueType::kString;
  std::size_t at = 0;
  for (Value& value : wanted) {
    for (; at < column.size() && column.times[at] <= value.time; ++at) {
      if (column.times[at] != value.time) continue;
      const bool is_same =
          has_strings ? column.string_at(at) == TextOf(value) : column.values[at] == value.bits;
      value.sighting = is_same ? Sighting::kSame : Sighting::kOther;
    }
  }
  return {};
}

void ValueBatch::EraseIf(bool (*is_erased)(const Value&)) {
  const std::span<Value> all = values();
  size_ -= std::ranges::remove_if(all, is_erased).size();
}

std::string_view ValueBatch::TextOf(const Value& value) const {
  if (NameOf(value).type != tsm::ValueType::kString) return {};
  return {buffer_.data() + (value.bits >> 32), value.bits & 0xFFFFFFFF};
}

}  // namespace almanac::server::copies
