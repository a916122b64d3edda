// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/policy_counts.h"

#include <algorithm>

namespace almanac::supervisor::placement {

PolicyCounts::PolicyCounts(const Layout& layout) {
  double declared = 0;
  double declaring = 0;
  for (const Node& node : layout.nodes) {
    declared += static_cast<double>(node.size());
    declaring += node.size() > 0 ? 1 : 0;
  }
  for (const Node& node : layout.nodes) {
    if (node.keeps_shards()) active_.push_back(shares_.size());
    shares_.push_back(node.size() > 0 ? static_cast<double>(node.size()) * declaring / declared
                                      : 1);
  }
  std::size_t policies = 0;
  for (const Shard& shard : layout.shards) policies = std::max(policies, shard.policy + 1);
  counts_.resize(Offset(policies, Tier::kAll));
}

void PolicyCounts::Change(const Shard& shard, NodeIndex node, int by) {
  counts_[Offset(shard.policy, Tier::kAll) + node] += by;
  if (!shard.is_over) counts_[Offset(shard.policy, Tier::kCurrent) + node] += by;
}

bool PolicyCounts::KeepsEven(const Shard& shard, NodeIndex from, NodeIndex to) const {
  return KeepsEven(Of(shard.policy, Tier::kAll), from, to) &&
         (shard.is_over || KeepsEven(Of(shard.policy, Tier::kCurrent), from, to));
}

bool PolicyCounts::KeepsEven(const int* counts, NodeIndex from, NodeIndex to) const {
  const auto after = [&](NodeIndex node) {
    return counts[node] + (node == to ? 1 : 0) - (node == from ? 1 : 0);
  };
  const auto becomes_uneven = [&](NodeIndex giver, NodeIndex taker) {
    return Surplus(after(giver), giver) > Vacancy(after(taker), taker, kSpreadMargin) &&
           Surplus(counts[giver], giver) <= Vacancy(counts[taker], taker, kSpreadMargin);
  };
  if (becomes_uneven(to, from)) return false;  // The usual case, without the pass below.
  return std::ranges::none_of(active_, [&](NodeIndex node) {
    return becomes_uneven(to, node) || becomes_uneven(node, from);
  });
}

}  // namespace almanac::supervisor::placement
