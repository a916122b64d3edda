// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The points of a modelled shard. They are numbers, and most of them are consecutive.
//
// Layer: testing/sim.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <ostream>
#include <vector>

namespace almanac::testing::sim {

/// Checkers compare sets thousands of times in each seed, so it stores ranges.
class PointSet {
 public:
  PointSet() = default;
  PointSet(std::initializer_list<std::uint64_t> points) {
    for (const std::uint64_t point : points) insert(point);
  }
  /// `last` is included.
  static PointSet Range(std::uint64_t first, std::uint64_t last) {
    PointSet range;
    if (first <= last) range.edges_ = {first, last + 1};
    return range;
  }

  void insert(std::uint64_t point) { *this |= Range(point, point); }
  void erase(std::uint64_t point) { *this -= Range(point, point); }
  void insert(const PointSet& points) { *this |= points; }
  void clear() { edges_.clear(); }
  [[nodiscard]] bool empty() const { return edges_.empty(); }
  [[nodiscard]] std::uint64_t front() const { return edges_.front(); }
  [[nodiscard]] std::uint64_t back() const { return edges_.back() - 1; }
  [[nodiscard]] bool contains(std::uint64_t point) const {
    return (std::ranges::upper_bound(edges_, point) - edges_.begin()) % 2 == 1;
  }
  [[nodiscard]] std::uint64_t size() const {
    std::uint64_t count = 0;
    for (std::size_t i = 0; i < edges_.size(); i += 2) count += edges_[i + 1] - edges_[i];
    return count;
  }
  [[nodiscard]] std::vector<std::uint64_t> List() const {
    std::vector<std::uint64_t> points;
    for (std::size_t i = 0; i < edges_.size(); i += 2) {
      for (std::uint64_t point = edges_[i]; point < edges_[i + 1]; ++point) points.push_back(point);
    }
    return points;
  }
  /// The `count` lowest points.
  [[nodiscard]] PointSet First(std::size_t count) const {
    return count >= size() ? *this : *this - Range(List().at(count), back());
  }

  PointSet operator|(const PointSet& other) const { return Combine(other, std::logical_or()); }
  PointSet operator&(const PointSet& other) const { return Combine(other, std::logical_and()); }
  PointSet operator-(const PointSet& other) const { return Combine(other, std::greater()); }
  PointSet& operator|=(const PointSet& other) { return *this = *this | other; }
  PointSet& operator-=(const PointSet& other) { return *this = *this - other; }
  friend bool operator==(const PointSet&, const PointSet&) = default;

 private:
  template <typename Keeps>
  [[nodiscard]] PointSet Combine(const PointSet& other, Keeps keeps) const {
    std::vector<std::uint64_t> edges;
    edges.reserve(edges_.size() + other.edges_.size());
    std::ranges::set_union(edges_, other.edges_, std::back_inserter(edges));
    bool is_inside = false;
    std::erase_if(edges, [&](std::uint64_t edge) {
      const bool was_inside = is_inside;
      is_inside = keeps(contains(edge), other.contains(edge));
      return is_inside == was_inside;
    });
    PointSet result;
    result.edges_ = std::move(edges);
    return result;
  }

  std::vector<std::uint64_t> edges_;  ///< Where each range begins, and where the gap after it does.
};

inline std::ostream& operator<<(std::ostream& out, const PointSet& points) {
  for (const std::uint64_t point : points.List()) out << point << ' ';
  return out;
}

}  // namespace almanac::testing::sim
