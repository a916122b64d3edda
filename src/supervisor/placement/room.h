// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How many bytes a plan may still send to each node. What leaves a node does not count, because a
// job deletes old copies long after it has made the new ones.
//
// Layer: supervisor/placement. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "supervisor/placement/layout.h"

namespace almanac::supervisor::placement {

/// Whether a node that holds `held` bytes stays within `percent` of its capacity after a copy of
/// `bytes`, and could then still compact a shard of `largest` bytes, which takes that size again.
[[nodiscard]] bool FitsCapacity(std::uint64_t capacity, std::uint64_t percent, std::uint64_t held,
                                std::uint64_t bytes, std::uint64_t largest);

/// The message for a copy that fails FitsCapacity().
[[nodiscard]] std::string NoCapacityText(const std::string& address, std::uint64_t capacity,
                                         std::uint64_t percent, std::uint64_t held,
                                         std::uint64_t bytes);

/// The message for a node that is marked as full.
[[nodiscard]] std::string FullText(const std::string& address);

/// Thread-compatible. The layout outlives it.
class Room {
 public:
  explicit Room(const Layout& layout);

  [[nodiscard]] bool Has(NodeIndex node, std::int64_t bytes) const {
    return Has(node, bytes, bytes);
  }
  /// For several shards of `bytes` in total, the largest of which has `largest` bytes.
  [[nodiscard]] bool Has(NodeIndex node, std::int64_t bytes, std::int64_t largest) const;
  /// The message for a node on which Has() is false.
  [[nodiscard]] std::string WhyNot(NodeIndex node, std::int64_t bytes) const;
  /// Reserves space on the node for a planned copy. A negative size releases reserved space.
  void Reserve(NodeIndex node, std::int64_t bytes);

  /// Records that the plan would have sent more to this node.
  void NoteShortage(NodeIndex node) { nodes_[node].is_short = true; }
  void AppendWarnings(std::vector<std::string>* warnings) const;

 private:
  struct Space {
    std::uint64_t held = 0;     ///< With the reservations.
    std::uint64_t largest = 0;  ///< Of the reservations.
    bool is_short = false;
  };

  [[nodiscard]] bool FitsDisk(NodeIndex node, std::uint64_t bytes, std::uint64_t largest) const;

  const Layout& layout_;
  std::vector<Space> nodes_;
  std::map<std::uint64_t, std::uint64_t>
      added_;  ///< By unfinished jobs and this plan, for each file system.
};

}  // namespace almanac::supervisor::placement
