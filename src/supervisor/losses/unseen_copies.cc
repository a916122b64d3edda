// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/unseen_copies.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "datanode/marker.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"

namespace almanac::supervisor {
namespace {

/// The empty write creates each copy that was never written.
constexpr std::size_t kUnseenCopiesMax = 32;

/// Whether writes have failed since the node's start, and some points have reached no copy. A
/// client's errors can cause that too.
bool HasUnstoredWrites(const datanode::NodeStatistics& statistics) {
  std::uint64_t stored = 0;
  for (const auto& [shard, counters] : statistics.shards) stored += counters.points;
  return statistics.write_errors > 0 && statistics.points_offered > stored;
}

/// A request with a client's error reaches a copy, and fails at most once for each data node. The
/// node does not count all the points that it drops, so only requests can be compared.
bool HasMoreErrorsThanClientsCause(const datanode::NodeStatistics& statistics, std::size_t nodes) {
  std::uint64_t requests = 0;
  for (const auto& [shard, counters] : statistics.shards) {
    if (!counters.is_internal) requests += counters.requests;
  }
  return statistics.write_errors > requests * nodes;
}

/// A sender queues a write that a copy has failed to take, but none with a client's error.
std::set<ShardId> ShardsWithHandoff(const CensusReport& report) {
  std::set<ShardId> shards;
  for (const DataNodeReport& sender : report.nodes) {
    if (!sender.reading.value) continue;
    for (const auto& [queue, counters] : sender.reading.value->handoff.queues) {
      shards.insert(queue.second);
    }
  }
  return shards;
}

/// The databases in which a new copy may get another type of index than the node's other copies,
/// after which every delete fails. A marker that this process has created shows the new type.
std::set<std::string> DatabasesWithOtherIndex(const datanode::NodeStatistics& statistics) {
  std::optional<bool> is_shared;
  for (const auto& [shard, counters] : statistics.shards) {
    if (datanode::IsMarker(shard) && counters.requests > 0) is_shared = counters.is_index_shared;
  }
  std::set<std::string> databases;
  for (const auto& [shard, counters] : statistics.shards) {
    if (is_shared != counters.is_index_shared) databases.insert(counters.database);
  }
  return databases;
}

/// Whether the metadata suggests a write to the group, although none of its shards has shown one.
/// Only a write creates a group that follows no other. The rest may be created in advance, so one
/// of those counts only while it is current, and follows a written one. `previous` may be null.
bool LacksExpectedPoints(const CensusReport& report, const model::ShardGroup& group,
                         const model::ShardGroup* previous) {
  const auto is_noted = [&](const model::Shard& shard) {
    return model::ObservationsOf(*report.cluster).notes.Find(shard.id) != nullptr;
  };
  const bool is_expected = previous == nullptr || previous->end_time < group.start_time ||
                           (report.taken_at_wall.unix_nanos < group.effective_end() &&
                            std::ranges::any_of(previous->shards, is_noted));
  return is_expected && std::ranges::none_of(group.shards, is_noted);
}

/// The shards that the node's failed writes may have been meant for.
std::set<ShardId> TargetsOfFailedWrites(const CensusReport& report,
                                        const datanode::NodeStatistics& statistics) {
  if (!HasUnstoredWrites(statistics)) return {};
  std::set<ShardId> shards = ShardsWithHandoff(report);
  // A node queues nothing for its own copy, and does not show which one has failed.
  const bool suspects_all = HasMoreErrorsThanClientsCause(statistics, report.nodes.size());
  const std::set<std::string> spared = DatabasesWithOtherIndex(statistics);
  report.cluster->public_state().databases.ForEach([&](const model::Database& database) {
    if (spared.contains(database.name)) return;
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      const model::ShardGroup* newest = nullptr;
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        const model::ShardGroup* previous = std::exchange(newest, &*group);
        if (group->start_time > report.taken_at_wall.unix_nanos) return;
        if (!suspects_all && !LacksExpectedPoints(report, *group, previous)) return;
        for (const model::Shard& shard : group->shards) {
          if (suspects_all || shard.owners.size() == 1) shards.insert(shard.id);
        }
      });
    });
  });
  return shards;
}

/// Whether the shard was never seen, or is lost on its own disks and has not been created again.
bool MayFailToOpen(const model::Cluster& cluster, ShardId shard) {
  const model::ShardNote* note = model::ObservationsOf(cluster).notes.Find(shard);
  return note == nullptr || (note->presence == model::ShardPresence::kLost &&
                             note->modified_at != 0 && note->new_bytes == 0);
}

}  // namespace

std::vector<datanode::ShardPath> FindUnseenCopies(const CensusReport& report,
                                                  const DataNodeReport& node, ShardId last,
                                                  const std::set<ShardId>& probed) {
  if (!node.reading.value || probed.size() >= kUnseenCopiesMax) return {};
  const model::Cluster& cluster = *report.cluster;
  std::vector<datanode::ShardPath> found;
  for (const ShardId id : TargetsOfFailedWrites(report, *node.reading.value)) {
    const model::ShardView shard = model::FindShard(cluster, id);
    // An empty copy would prevent the adoption of a stray, but only a rejection lets a repair end
    // a recorded loss.
    const auto lists_it = [&](const DataNodeReport& any) {
      return any.listing && any.listing->Find(id) != nullptr &&
             (shard.owners->Contains(any.node.id) ||
              model::ObservationsOf(cluster).notes.Find(id) == nullptr);
    };
    if (id <= last && !probed.contains(id) && shard && IsKept(*shard.database, *shard.group) &&
        shard.owners->Contains(node.node.id) && MayFailToOpen(cluster, id) &&
        std::ranges::none_of(report.nodes, lists_it)) {
      found.push_back({shard.database->name, shard.policy->name, id});
    }
  }
  if (found.empty()) return found;
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  std::erase_if(found, [&](const datanode::ShardPath& path) { return busy.contains(path.id); });
  std::ranges::sort(found, std::greater(), &datanode::ShardPath::id);
  found.resize(std::min(found.size(), kUnseenCopiesMax - probed.size()));
  return found;
}

}  // namespace almanac::supervisor
