// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How many replicas of each retention policy each node holds, and when that is uneven. Counts do
// not change when a node flushes or compacts.
//
// Layer: supervisor/placement. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "supervisor/placement/layout.h"

namespace almanac::supervisor::placement {

/// Each policy is spread twice: over all its shards, and over those of its current groups.
enum class Tier : std::uint8_t { kAll, kCurrent };

/// Spreading starts when two nodes' counts differ by this factor, and goes on until they are even.
inline constexpr double kSpreadMargin = 1.05;

/// Thread-compatible.
class PolicyCounts {
 public:
  /// All counts start at 0.
  explicit PolicyCounts(const Layout& layout);

  [[nodiscard]] const std::vector<NodeIndex>& active() const { return active_; }
  [[nodiscard]] double share(NodeIndex node) const { return shares_[node]; }
  /// By NodeIndex.
  [[nodiscard]] const int* Of(std::size_t policy, Tier tier) const {
    return &counts_[Offset(policy, tier)];
  }
  void Change(const Shard& shard, NodeIndex node, int by);

  /// A node should give a replica to another while its Surplus() exceeds the other's Vacancy().
  /// With equal shares, that is a difference of two. A single replica is never a surplus.
  [[nodiscard]] double Surplus(int count, NodeIndex node) const {
    return count < 2 ? 0 : (count - kSlack) / shares_[node];
  }
  /// A `margin` above 1 also requires the counts to differ by that factor.
  [[nodiscard]] double Vacancy(int count, NodeIndex node, double margin = 1) const {
    return std::max(count + kSlack, count * margin - kSlack) / shares_[node];
  }

  /// Whether that move makes no two nodes uneven that were even.
  [[nodiscard]] bool KeepsEven(const Shard& shard, NodeIndex from, NodeIndex to) const;

 private:
  /// Above 1/2, so that nodes of nearly equal capacity behave as equal ones.
  static constexpr double kSlack = 0.75;

  [[nodiscard]] std::size_t Offset(std::size_t policy, Tier tier) const {
    return (2 * policy + static_cast<std::size_t>(tier)) * shares_.size();
  }
  [[nodiscard]] bool KeepsEven(const int* counts, NodeIndex from, NodeIndex to) const;

  std::vector<NodeIndex> active_;
  std::vector<double> shares_;
  std::vector<int> counts_;
};

}  // namespace almanac::supervisor::placement
