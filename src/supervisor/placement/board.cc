// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/board.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>

namespace almanac::supervisor::placement {
namespace {

/// Sizes come from data nodes. With this bound, the sum over millions of shards cannot overflow.
constexpr std::uint64_t kShardBytesMax = std::uint64_t{1} << 41U;
/// By default a node flushes a shard's cache at 25 MiB, which bounds its write-ahead log.
constexpr std::int64_t kLogBytesMax = std::int64_t{64} << 20U;
/// A flush is assumed to keep at least this fraction of the log's bytes.
constexpr std::int64_t kFlushDivisor = 32;

template <typename Predicate>
std::int64_t LargestReplica(const Shard& shard, const Predicate& counts) {
  std::uint64_t largest = 0;
  for (const Replica& replica : shard.owners) {
    if (counts(replica)) largest = std::max(largest, replica.bytes.value_or(0));
  }
  return static_cast<std::int64_t>(std::min(largest, kShardBytesMax));
}

Mass MassOf(const Shard& shard, std::int64_t size) {
  if (shard.is_expendable) return {};
  // The other replicas will shrink to the size of one that is flushed and compacted.
  const std::int64_t settled = LargestReplica(
      shard, [](const Replica& replica) { return !replica.is_hot && !replica.is_incomplete; });
  if (settled > 0) return {settled, settled};
  const std::int64_t log = std::min(size, kLogBytesMax);
  return {size, size - log + log / kFlushDivisor};
}

}  // namespace

Board::Board(const Layout& layout)
    : layout_(layout),
      owners_(layout.shards.size()),
      sizes_(layout.shards.size()),
      masses_(layout.shards.size()),
      motives_(layout.shards.size(), Motive::kNone),
      counts_(layout),
      room_(layout) {
  std::map<std::string_view, std::size_t> named;
  for (const Node& node : layout.nodes) {
    const std::size_t own = zones_.size();
    zones_.push_back(node.zone.empty() ? own : named.emplace(node.zone, own).first->second);
    usage_.push_back({0, node.pending_bytes});
    node_masses_.push_back({node.pending_bytes, node.pending_bytes});
  }
  for (ShardIndex at = 0; at < layout.shards.size(); ++at) {
    const Shard& shard = layout.shards[at];
    sizes_[at] = LargestReplica(shard, [](const Replica&) { return true; });
    masses_[at] = MassOf(shard, sizes_[at]);
    owners_[at].reserve(shard.owners.size());
    for (const Replica& replica : shard.owners) Add(at, replica.node);
  }
  initial_usage_ = usage_;
}

bool Board::Owns(NodeIndex node, ShardIndex shard) const {
  return std::ranges::contains(owners_[shard], node);
}

const Replica* Board::Original(NodeIndex node, ShardIndex shard) const {
  const std::vector<Replica>& replicas = layout_.shards[shard].owners;
  const auto found = std::ranges::find(replicas, node, &Replica::node);
  return found == replicas.end() ? nullptr : &*found;
}

bool Board::Lacks(NodeIndex node, ShardIndex shard) const {
  const Replica* replica = Original(node, shard);
  return replica != nullptr && !replica->bytes;
}

bool Board::IsPinned(NodeIndex node, ShardIndex shard) const {
  const Replica* replica = Original(node, shard);
  return replica != nullptr && replica->is_pinned;
}

std::size_t Board::CountInZone(ShardIndex shard, NodeIndex node) const {
  std::size_t count = 0;
  for (const NodeIndex owner : owners_[shard]) {
    if (zones_[owner] == zones_[node] && layout_.nodes[owner].is_up()) ++count;
  }
  return count;
}

bool Board::KeepsZones(ShardIndex shard, NodeIndex from, NodeIndex to) const {
  return zones_[from] == zones_[to] || CountInZone(shard, to) < CountInZone(shard, from);
}

bool Board::HasRoom(NodeIndex node, ShardIndex shard) const {
  return (layout_.nodes[node].receives_shards() && room_.Has(node, sizes_[shard])) ||
         Original(node, shard) != nullptr;
}

bool Board::Admits(NodeIndex node, ShardIndex shard) {
  if (Owns(node, shard)) return false;
  if (HasRoom(node, shard)) return true;
  room_.NoteShortage(node);
  return false;
}

NodeIndex Board::BestDestination(ShardIndex shard, NodeIndex leaving) {
  std::vector<std::size_t> staying(zones_.size());  // By zone.
  for (const NodeIndex owner : owners_[shard]) {
    if (owner != leaving && layout_.nodes[owner].keeps_shards()) ++staying[zones_[owner]];
  }
  const Shard& planned = layout_.shards[shard];
  const int* counts = counts_.Of(planned.policy, planned.is_over ? Tier::kAll : Tier::kCurrent);
  const auto rank = [&](NodeIndex node) {
    // Empty shards change neither counts nor bytes, and would all go to one node.
    return masses_[shard].most == 0
               ? std::tuple(staying[zones_[node]], static_cast<double>(usage_[node].shards), 0.0)
               : std::tuple(staying[zones_[node]], counts_.Vacancy(counts[node], node), load(node));
  };
  NodeIndex best = kNoNode;
  NodeIndex preferred = kNoNode;  // The best of those without room.
  std::tuple<std::size_t, double, double> best_rank;
  for (const NodeIndex node : active()) {
    if (best != kNoNode && staying[zones_[node]] > std::get<0>(best_rank)) continue;
    const auto own_rank = rank(node);
    if ((best != kNoNode && own_rank >= best_rank) || Owns(node, shard)) continue;
    if (HasRoom(node, shard)) {
      best = node;
      best_rank = own_rank;
    } else if (preferred == kNoNode || own_rank < rank(preferred)) {
      preferred = node;
    }
  }
  if (preferred != kNoNode && (best == kNoNode || rank(preferred) < best_rank)) {
    room_.NoteShortage(preferred);
  }
  return best;
}

void Board::Count(ShardIndex shard, NodeIndex node, int sign) {
  usage_[node].shards += static_cast<std::size_t>(sign);
  usage_[node].bytes += sign * sizes_[shard];
  node_masses_[node].most += sign * masses_[shard].most;
  node_masses_[node].least += sign * masses_[shard].least;
  if (masses_[shard].most > 0) counts_.Change(layout_.shards[shard], node, sign);
  if (Original(node, shard) == nullptr) room_.Reserve(node, sign * sizes_[shard]);
}

void Board::Add(ShardIndex shard, NodeIndex node) {
  owners_[shard].push_back(node);
  Count(shard, node, 1);
}

void Board::Remove(ShardIndex shard, NodeIndex node) {
  std::erase(owners_[shard], node);
  Count(shard, node, -1);
}

void Board::Transfer(ShardIndex shard, NodeIndex from, NodeIndex to, Motive motive) {
  Remove(shard, from);
  Add(shard, to);
  motives_[shard] = motive;
}

}  // namespace almanac::supervisor::placement
