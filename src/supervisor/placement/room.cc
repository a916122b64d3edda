// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/room.h"

#include <algorithm>

#include "base/text/quantities.h"

namespace almanac::supervisor::placement {
namespace {

/// Caps the sizes that data nodes report: above any capacity, but low enough to add three of them.
constexpr std::uint64_t kSummandMax = std::uint64_t{1} << 62U;

std::uint64_t SumOfSizes(std::uint64_t a, std::uint64_t b) {
  return std::min(a, kSummandMax) + std::min(b, kSummandMax);
}

std::uint64_t LimitOf(std::uint64_t capacity, std::uint64_t percent) {
  return capacity / 100 * percent + capacity % 100 * percent / 100;
}

}  // namespace

bool FitsCapacity(std::uint64_t capacity, std::uint64_t percent, std::uint64_t held,
                  std::uint64_t bytes, std::uint64_t largest) {
  const std::uint64_t after = SumOfSizes(held, bytes);
  return after <= LimitOf(capacity, percent) && SumOfSizes(after, largest) <= capacity;
}

std::string NoCapacityText(const std::string& address, std::uint64_t capacity,
                           std::uint64_t percent, std::uint64_t held, std::uint64_t bytes) {
  const std::uint64_t after = SumOfSizes(held, bytes);
  return address + " would hold " + FormatBytes(after) + ", which " +
         (after > LimitOf(capacity, percent)
              ? "exceeds " + std::to_string(percent) + " % of"
              : std::string("leaves no room to compact a shard within")) +
         " its capacity of " + FormatBytes(capacity) + "; free space there, or use another node";
}

std::string FullText(const std::string& address) {
  return WhyUnfit({fitness::Condition::kFull}, fitness::Purpose::kDestination, address);
}

Room::Room(const Layout& layout) : layout_(layout), nodes_(layout.nodes.size()) {
  for (const Shard& shard : layout.shards) {
    for (const Replica& replica : shard.owners) {
      std::uint64_t& held = nodes_[replica.node].held;
      held = SumOfSizes(held, replica.bytes.value_or(0));
    }
  }
  for (NodeIndex at = 0; at < nodes_.size(); ++at) {
    const Node& node = layout.nodes[at];
    nodes_[at].held = SumOfSizes(std::max(nodes_[at].held, node.listed_bytes), node.arriving_bytes);
    if (node.disk) added_[node.disk->space.file_system] += node.arriving_bytes;
  }
}

bool Room::FitsDisk(NodeIndex node, std::uint64_t bytes, std::uint64_t largest) const {
  const std::optional<ShardDisk>& disk = layout_.nodes[node].disk;
  if (!disk || bytes == 0) return true;
  const std::uint64_t added = SumOfSizes(added_.at(disk->space.file_system), bytes);
  return SumOfSizes(added, largest) <= disk->space.free &&
         (layout_.is_urgent ||
          !IsFilling(disk->space, disk->own_bytes, layout_.capacity_percent, added));
}

bool Room::Has(NodeIndex node, std::int64_t bytes, std::int64_t largest) const {
  const Node& of = layout_.nodes[node];
  const auto size = static_cast<std::uint64_t>(bytes);
  const std::uint64_t compacted =
      std::max(static_cast<std::uint64_t>(largest), nodes_[node].largest);
  return !of.is_full() && FitsDisk(node, size, compacted) &&
         (!of.capacity ||
          FitsCapacity(*of.capacity, layout_.capacity_percent, nodes_[node].held, size, compacted));
}

std::string Room::WhyNot(NodeIndex node, std::int64_t bytes) const {
  const Node& of = layout_.nodes[node];
  if (of.is_full()) return FullText(of.address);
  const auto size = static_cast<std::uint64_t>(bytes);
  if (of.disk && (!of.capacity || !FitsDisk(node, size, std::max(size, nodes_[node].largest)))) {
    return "the disk of " + of.address + " has " + FormatBytes(of.disk->space.free) + " free of " +
           FormatBytes(of.disk->space.size) + ", which is too little for " + FormatBytes(size) +
           " more and their compaction" +
           (layout_.is_urgent ? "" : " within " + std::to_string(layout_.capacity_percent) + " %") +
           "; free space there, or use another node";
  }
  return NoCapacityText(of.address, of.capacity.value_or(0), layout_.capacity_percent,
                        nodes_[node].held, size);
}

void Room::Reserve(NodeIndex node, std::int64_t bytes) {
  Space& space = nodes_[node];
  space.held += static_cast<std::uint64_t>(bytes);
  if (const auto& disk = layout_.nodes[node].disk) {
    added_[disk->space.file_system] += static_cast<std::uint64_t>(bytes);
  }
  if (bytes > 0) space.largest = std::max(space.largest, static_cast<std::uint64_t>(bytes));
}

void Room::AppendWarnings(std::vector<std::string>* warnings) const {
  for (NodeIndex at = 0; at < nodes_.size(); ++at) {
    if (!nodes_[at].is_short) continue;
    const Node& node = layout_.nodes[at];
    if (node.receives_shards() && !node.capacity) {
      warnings->push_back(node.address + " gets fewer shards, because its disk lacks the space");
      continue;
    }
    warnings->push_back(!node.receives_shards()
                            ? "one node gets no shards: " + node.WhyNoDestination()
                            : node.address + " gets fewer shards, to stay within " +
                                  std::to_string(layout_.capacity_percent) +
                                  " % of its capacity of " + FormatBytes(node.size()));
  }
}

}  // namespace almanac::supervisor::placement
