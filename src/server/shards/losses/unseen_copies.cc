// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/losses/unseen_copies.h"

#include <algorithm>
#include <functional>

#include "model/jobs/shard_jobs.h"

namespace almanac::server {
namespace {

/// The empty write creates each copy that was never written.
constexpr std::size_t kUnseenCopiesMax = 32;

}  // namespace

bool HasUnstoredWrites(const datanode::NodeStatistics& statistics) {
  std::uint64_t stored = 0;
  for (const auto& [shard, counters] : statistics.shards) stored += counters.points;
  return statistics.write_errors > 0 && statistics.points_offered > stored;
}

std::vector<datanode::ShardPath> FindUnseenCopies(const CensusReport& report, NodeId node,
                                                  ShardId last) {
  const model::Cluster& cluster = *report.cluster;
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  std::vector<datanode::ShardPath> found;
  ForEachKeptGroup(
      cluster, [&](const model::Database& database, const model::RetentionPolicy& policy,
                   const model::ShardGroup& group) {
        if (group.start_time > report.taken_at_wall.unix_nanos) return;
        for (const model::Shard& shard : group.shards) {
          const auto lists_it = [&](const DataNodeReport& any) {
            return any.listing && any.listing->Find(shard.id) != nullptr;
          };
          if (shard.id <= last && shard.owners.Contains(node) && !busy.contains(shard.id) &&
              model::ObservationsOf(cluster).notes.Find(shard.id) == nullptr &&
              std::ranges::none_of(report.nodes, lists_it)) {
            found.push_back({database.name, policy.name, shard.id});
          }
        }
      });
  std::ranges::sort(found, std::greater(), &datanode::ShardPath::id);
  found.resize(std::min(found.size(), kUnseenCopiesMax));
  return found;
}

}  // namespace almanac::server
