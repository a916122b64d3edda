// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/containers/search_column.h"

#include <algorithm>

namespace almanac::model {

SearchColumn::SearchColumn(std::span<const Part> parts) {
  Head head;
  bool is_rising = true;
  bool is_even = true;
  std::uint64_t last = 0;
  for (const auto& [keys, next] : parts) {
    if (keys.empty()) continue;
    if (head.size == 0) {
      head.first = keys.first;
      head.origin = keys.last;
    } else {
      if (head.size == 1) head.stride = keys.last - last;
      is_rising = is_rising && last < keys.last;
      is_even = is_even && is_rising && keys.last - last == head.stride &&
                head.first <= keys.first && keys.first <= last + 1;
      head.first = std::min(head.first, keys.first);
    }
    last = keys.last;
    ++head.size;
  }
  if (!is_even) {
    ranges_ = std::make_unique<KeyRange[]>(head.size);
    KeyRange* range = ranges_.get();
    for (const Part& part : parts) {
      if (!part.keys.empty()) *range++ = part.keys;
    }
    head.ranges = ranges_.get();
    // Without the last step: at the right edge of a tree it is smaller than the others.
    const std::size_t strides = head.size - 2;
    head.stride = is_rising && strides > 0 ? (ranges_[strides].last - head.origin) / strides : 0;
  }
  head_ = head;
}

SearchColumn SearchColumn::OfTargets(std::span<const Part> parts) {
  SearchColumn column(parts);
  column.targets_ = std::make_unique_for_overwrite<const void*[]>(column.head_.size);
  const void** target = column.targets_.get();
  column.head_.targets = target;
  for (const Part& part : parts) {
    if (!part.keys.empty()) *target++ = part.next;
  }
  return column;
}

SearchColumn SearchColumn::OfColumns(std::span<const Part> parts) {
  SearchColumn column(parts);
  column.below_ = std::make_unique<Head[]>(column.head_.size);
  Head* below = column.below_.get();
  column.head_.below = below;
  for (const Part& part : parts) {
    if (!part.keys.empty()) *below++ = static_cast<const SearchColumn*>(part.next)->head_;
  }
  return column;
}

inline const void* SearchColumn::Head::FindIn(std::size_t step, std::uint64_t key) const {
  return targets != nullptr ? targets[step] : below[step].Find(key);
}

const void* SearchColumn::Head::Find(std::uint64_t key) const {
  if (key < first) return nullptr;
  std::size_t step = key <= origin || stride == 0 ? 0 : 1 + (key - origin - 1) / stride;
  if (ranges == nullptr) {
    if (key > origin && stride == 0) return nullptr;
    // A child has gaps of its own, and those behind it may begin before its end.
    for (; step < size; ++step) {
      if (const void* found = FindIn(step, key)) return found;
    }
    return nullptr;
  }
  step = std::min(step, size - 1);
  while (step > 0 && ranges[step - 1].last >= key) --step;
  for (; step < size; ++step) {
    if (!ranges[step].Contains(key)) continue;
    if (const void* found = FindIn(step, key)) return found;
  }
  return nullptr;
}

}  // namespace almanac::model
