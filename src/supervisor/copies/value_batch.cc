// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/value_batch.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>

namespace almanac::supervisor::copies {

void ValueBatch::Clear() {
  size_ = 0;
  text_start_ = buffer_.size();
  names_.clear();
}

std::string_view ValueBatch::Store(std::string_view text) {
  text_start_ -= text.size();
  std::ranges::copy(text, buffer_.data() + text_start_);
  return {buffer_.data() + text_start_, text.size()};
}

bool ValueBatch::Add(const ColumnName& name, Side side, const ValueSlice& slice,
                     FileNumber other_file) {
  const bool is_new_column = names_.empty() || names_.back() != name;
  const std::string_view text = slice.text();
  // The names lie outside the buffer, in a vector that doubles.
  const std::size_t front = (size_ + 1) * sizeof(Value) + 2 * (names_.size() + 1) * sizeof name;
  if (front + text.size() + (is_new_column ? name.key.size() : 0) > text_start_) return false;
  if (is_new_column) names_.push_back({Store(name.key), name.type});
  Store(text);
  Value value{
      .time = slice.time(),
      .bits = slice.is_text() ? std::uint64_t{text_start_} << 32 | text.size() : slice.bits(),
      .column = static_cast<std::uint32_t>(names_.size() - 1),
      .file = {other_file, other_file},
      .side = side};
  value.file[side] = slice.file();
  value.is_same[side] = true;
  std::construct_at(values().data() + size_, value);
  ++size_;
  return true;
}

std::string_view ValueBatch::TextOf(const Value& value) const {
  if (NameOf(value).type != tsm::ValueType::kString) return {};
  return {buffer_.data() + (value.bits >> 32), value.bits & 0xffffffff};
}

std::uint64_t ValueBatch::HashOf(const Value& value) const {
  const bool is_text = NameOf(value).type == tsm::ValueType::kString;
  return std::hash<std::string>()(
      std::string(NameOf(value).key) + " " + std::to_string(value.time) + " " +
      (is_text ? std::string(TextOf(value)) : std::to_string(value.bits)));
}

}  // namespace almanac::supervisor::copies
