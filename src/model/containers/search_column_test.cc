// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Columns, and columns of them, against a scan of their ranges.
//
// Layer: model (test).
#include "model/containers/search_column.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <span>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

namespace almanac::model {
namespace {

constexpr std::uint64_t kKeyMax = std::numeric_limits<std::uint64_t>::max();

std::uint64_t Below(std::uint64_t end) {
  return *rc::gen::resize(100, rc::gen::inRange<std::uint64_t>(0, end));
}

/// One after the other and of one width, but for some: those are empty, or leave a gap, or overlap,
/// or are anywhere. Keys wrap around.
std::vector<KeyRange> SomeRanges() {
  const std::uint64_t width = std::uint64_t{1 + Below(4)} << (Below(2) * 56);
  const std::uint64_t one_odd_in = std::uint64_t{1} << Below(10);
  const bool all_begin_at_zero = Below(4) == 0;  // As those of a map.
  std::uint64_t begin = Below(2) == 0 ? Below(3) : kKeyMax - Below(100);
  std::vector<KeyRange> ranges(Below(70));
  for (KeyRange& range : ranges) {
    range = {all_begin_at_zero ? 0 : begin, begin + width - 1};
    const std::uint64_t by = Below(3 * width);
    switch (Below(one_odd_in) == 0 ? Below(5) : 5) {
      case 0:
        range = {};
        break;
      case 1:
        range.first += by;
        break;
      case 2:
        range.first -= by;
        break;
      case 3:
        range.last += by;
        break;
      case 4:
        range = {range.first - 9 * by, range.last - 9 * by};
        break;
      default:
        break;
    }
    begin += width;
  }
  return ranges;
}

void ExpectFindsTheFirst(const SearchColumn& column, const std::vector<KeyRange>& ranges) {
  std::vector<std::uint64_t> keys = {0, kKeyMax};
  for (const auto& [first, last] : ranges) {
    keys.insert(keys.end(), {first - 1, first, first / 2 + last / 2, last, last + 1});
  }
  for (const std::uint64_t key : keys) {
    const auto first = std::ranges::find_if(ranges, [&](KeyRange r) { return r.Contains(key); });
    const bool is_right = column.Find(key) == (first == ranges.end() ? nullptr : &*first);
    RC_ASSERT(is_right);
  }
}

SearchColumn ColumnOf(std::span<const KeyRange> ranges) {
  std::vector<SearchColumn::Part> parts;
  for (const KeyRange& range : ranges) parts.push_back({range, &range});
  return SearchColumn::OfTargets(parts);
}

KeyRange Hull(std::span<const KeyRange> ranges) {
  KeyRange hull{kKeyMax, 0};
  for (const KeyRange& range : ranges) {
    if (!range.empty()) hull = {std::min(hull.first, range.first), std::max(hull.last, range.last)};
  }
  return hull;
}

RC_GTEST_PROP(SearchColumn, FindsTheFirstRangeThatHasTheKey, ()) {
  for (int round = 0; round < 20; ++round) {
    const std::vector<KeyRange> ranges = SomeRanges();
    ExpectFindsTheFirst(ColumnOf(ranges), ranges);

    const std::size_t each = 1 + Below(8);
    std::vector<SearchColumn> children;
    children.reserve(ranges.size());
    std::vector<SearchColumn::Part> parts;
    for (std::size_t at = 0; at < ranges.size(); at += each) {
      const auto some = std::span(ranges).subspan(at, std::min(each, ranges.size() - at));
      parts.push_back({Hull(some), &children.emplace_back(ColumnOf(some))});
    }
    ExpectFindsTheFirst(SearchColumn::OfColumns(parts), ranges);
  }
}

TEST(SearchColumn, AKeyInTheGapOfOneChildIsFoundInTheNext) {
  const std::vector<KeyRange> ranges = {{0, 2}, {7, 9}, {4, 19}, {20, 29}};
  const SearchColumn first = ColumnOf(std::span(ranges).first(2));
  const SearchColumn second = ColumnOf(std::span(ranges).subspan(2, 1));
  const SearchColumn third = ColumnOf(std::span(ranges).last(1));
  const std::vector<SearchColumn::Part> parts = {
      {{0, 9}, &first}, {{4, 19}, &second}, {{20, 29}, &third}};
  const SearchColumn column = SearchColumn::OfColumns(parts);
  EXPECT_EQ(column.Find(3), nullptr);
  EXPECT_EQ(column.Find(5), &ranges[2]);
  EXPECT_EQ(column.Find(8), &ranges[1]);
}

TEST(SearchColumn, TheHighestKeyIsBehindAllOthers) {
  const std::vector<KeyRange> ranges = {{0, 0}, {0, 1}, {0, 2}};
  EXPECT_EQ(ColumnOf(ranges).Find(kKeyMax), nullptr);
  EXPECT_EQ(SearchColumn().Find(0), nullptr);
}

}  // namespace
}  // namespace almanac::model
