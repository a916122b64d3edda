// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/losses/lost_copies.h"

#include <algorithm>
#include <set>

#include "model/lookups.h"
#include "model/observations.h"
#include "server/shards/steps/next_action.h"

namespace almanac::server {
namespace {

/// How long an unconfirmed loss makes a node unready. By then verification has given a verdict.
constexpr std::chrono::minutes kSuspicionWeightMax{2};
/// A quick restart can be noticed this long after the first listing of the new process.
constexpr std::chrono::seconds kRestartNoticeMax{5};

using CopyKey = std::pair<ShardId, NodeId>;

bool IsUnderHalf(std::uint64_t bytes, std::uint64_t other) { return bytes < other / 2; }

/// The size of the largest copy among the other owners. `counts` selects the nodes.
template <typename Counts>
std::uint64_t LargestOtherCopy(const LossFacts& facts, const CopyKey& copy, const Counts& counts) {
  std::uint64_t largest = 0;
  for (const model::ShardOwner& owner : *model::FindShard(facts.cluster, copy.first).owners) {
    const DataNodeReport* other = facts.census.Find(owner.node_id);
    if (other == nullptr || owner.node_id == copy.second || !counts(*other)) continue;
    largest = std::max(largest, facts.census.BytesOf(owner.node_id, copy.first).value_or(0));
  }
  return largest;
}

bool IsCleared(const LossFacts& facts, const LostCopies::Suspects& suspects, const CopyKey& copy) {
  const LostCopies::Suspect& suspect = suspects.at(copy);
  const auto [shard, node] = copy;
  if (!OwnsKeptShard(facts.cluster, shard, node)) return true;
  const std::optional<std::uint64_t> bytes = facts.census.BytesOf(node, shard);
  if (!bytes) return false;
  const model::ShardVerdict* verdict = model::ObservationsOf(facts.cluster).verdicts.Find(shard);
  if (verdict != nullptr && verdict->is_clean() &&
      verdict->compared_at > suspect.noticed_wall.unix_nanos) {
    return true;
  }
  // Do not compare with another copy that is suspected of being lost.
  const std::uint64_t largest = LargestOtherCopy(facts, copy, [&](const DataNodeReport& other) {
    const auto found = suspects.find({copy.first, other.node.id});
    return found == suspects.end() || found->second.has_only_shrunk;
  });
  return suspect.has_only_shrunk && largest > 0 && !IsUnderHalf(*bytes, largest);
}

template <typename Visit>
void ForEachRunningTask(const model::Cluster& cluster, const Visit& visit) {
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      visit(task);
      return false;
    });
  }
}

}  // namespace

bool OwnsKeptShard(const model::Cluster& cluster, ShardId shard, NodeId node) {
  const model::ShardView view = model::FindShard(cluster, shard);
  return view && view.is_live && view.database->name != kMonitorDatabaseName &&
         view.owners->Contains(node);
}

void LostCopies::Observe(const LossFacts& facts) {
  std::erase_if(listings_,
                [&](const auto& entry) { return facts.census.Find(entry.first) == nullptr; });
  for (const DataNodeReport& node : facts.census.nodes) {
    const auto before = std::exchange(listings_[node.node.id], node.listing);
    if (before && node.listing && before != node.listing) Compare(facts, node, *before);
  }
  for (auto& [copy, suspect] : suspects_) {
    const auto restart = facts.restarts.find(copy.second);
    suspect.is_after_restart |= restart != facts.restarts.end() &&
                                restart->second >= suspect.noticed_at &&
                                restart->second < suspect.noticed_at + kRestartNoticeMax;
  }
  ForEachRunningTask(facts.cluster, [&](const model::ShardTask& task) {
    if (IsRefillOfLostCopy(task)) suspects_.erase({task.shard, task.destination});
  });
  std::erase_if(suspects_,
                [&](const auto& entry) { return IsCleared(facts, suspects_, entry.first); });
}

void LostCopies::Compare(const LossFacts& facts, const DataNodeReport& node,
                         const ShardListing& before) {
  const NodeId id = node.node.id;
  const ShardListing& listing = *node.listing;
  const auto restart = facts.restarts.find(id);
  const bool has_restarted = restart != facts.restarts.end() && restart->second > before.asked_at;
  Suspect suspect{facts.now, facts.wall_now, has_restarted};
  std::size_t vanished = 0;
  for (const ShardId shard : listing.lost) {
    const bool is_new = !std::ranges::binary_search(before.lost, shard);
    if (is_new) ++vanished;
    const auto known = suspects_.find({shard, id});
    const bool was_dropped = known != suspects_.end() && !known->second.is_after_restart;
    // Suspect it again after a restart: a copy that had failed to open may have been removed.
    if (is_new || (has_restarted && !was_dropped)) suspects_.insert_or_assign({shard, id}, suspect);
  }
  if (!has_restarted) return;
  const auto held =
      static_cast<std::size_t>(std::ranges::count_if(before.copies, [&](const ListedCopy& copy) {
        return copy.has_points() && OwnsKeptShard(facts.cluster, copy.shard, id);
      }));
  if (vanished > 0 && 2 * vanished >= held) {
    for (const DataNodeReport& other : facts.census.nodes) {
      if (!other.listing) continue;
      for (const ListedCopy& copy : other.listing->copies) {
        const ListedCopy* own = listing.Find(copy.shard);
        if (copy.has_points() && (own == nullptr || own->is_hot) &&
            OwnsKeptShard(*listing.cluster, copy.shard, id)) {
          suspects_.try_emplace({copy.shard, id}, suspect);
        }
      }
    }
  }
  suspect.has_only_shrunk = true;
  for (const ListedCopy& copy : listing.copies) {
    const ListedCopy* earlier = before.Find(copy.shard);
    if (earlier != nullptr && !copy.has_error && IsUnderHalf(copy.bytes, earlier->bytes)) {
      suspects_.try_emplace({copy.shard, id}, suspect);
    }
  }
}

void LostCopies::Settle(const model::StartJob& job) {
  for (const model::ShardTask& task : job.tasks) suspects_.erase({task.shard, task.destination});
}

std::map<NodeId, std::size_t> LostCopies::CountLacking(const LossFacts& facts) const {
  std::set<CopyKey> lacking;
  for (const auto& [copy, suspect] : suspects_) {
    if (facts.now - suspect.noticed_at < kSuspicionWeightMax) lacking.insert(copy);
  }
  for (const ShardFault& fault : facts.census.shards->faults) {
    for (const NodeId node : fault.standing.missing) lacking.emplace(fault.shard, node);
    for (const NodeId node : fault.standing.incomplete) lacking.emplace(fault.shard, node);
  }
  ForEachRunningTask(facts.cluster, [&](const model::ShardTask& task) {
    // Past these steps, the findings are about a copy that the task has replaced.
    if (task.step > model::TaskStep::kCopy && task.step != model::TaskStep::kMerge) {
      lacking.erase({task.shard, task.destination});
    } else if (IsRefillOfLostCopy(task)) {
      lacking.emplace(task.shard, task.destination);
    }
  });
  const auto is_running = [](const DataNodeReport& node) {
    return node.state != DataNodeState::kDown;
  };
  std::map<NodeId, std::size_t> counts;
  for (const CopyKey& copy : lacking) {
    if (OwnsKeptShard(facts.cluster, copy.first, copy.second) &&
        LargestOtherCopy(facts, copy, is_running) > 0) {
      ++counts[copy.second];
    }
  }
  return counts;
}

}  // namespace almanac::server
