// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/census/unowned_copies.h"

#include <algorithm>

#include "model/copy_records.h"
#include "model/lookups.h"
#include "model/restores.h"
#include "model/shard_jobs.h"
#include "server/census/census_report.h"

namespace almanac::server {
namespace {

constexpr std::size_t kShardsNamed = 20;

bool IsUnowned(const model::Cluster& cluster, ShardId id, NodeId node, WallTime now) {
  const model::ShardView shard = model::FindShard(cluster, id);
  if (!shard) return !model::IsReservedByRestore(cluster, id);
  return !shard.owners->Contains(node) && HasRegisteredOwner(cluster, *shard.owners) &&
         IsKept(*shard.database, *shard.policy, *shard.group, now);
}

}  // namespace

bool HasRegisteredOwner(const model::Cluster& cluster, const model::ShardOwners& owners) {
  return std::ranges::any_of(cluster.public_state().data_nodes->nodes,
                             [&](const model::Node& node) { return owners.Contains(node.id); });
}

std::vector<UnownedCopy> FindUnownedCopies(const model::Cluster& cluster, NodeId node,
                                           const ShardListing& listing, WallTime now) {
  std::vector<UnownedCopy> found;
  for (const ListedCopy& copy : listing.copies) {
    if (!IsUnowned(cluster, copy.shard, node, now) ||
        !IsUnowned(*listing.cluster, copy.shard, node, now)) {
      continue;
    }
    found.push_back({copy.shard, copy.bytes, std::nullopt});
    if (const model::CopyRecord* record = model::CopyRecordsOf(cluster).Find(copy.shard, node)) {
      found.back().origin = record->origin;
    }
  }
  for (const model::Cluster* version : {&cluster, listing.cluster.get()}) {
    if (found.empty()) break;
    const auto busy = model::BusyShards(model::JobsOf(*version));
    std::erase_if(found, [&](const UnownedCopy& copy) { return busy.contains(copy.shard); });
  }
  return found;
}

std::string DescribeStrays(const std::string& address, const std::vector<UnownedCopy>& copies) {
  std::vector<ShardId> strays;
  for (const UnownedCopy& copy : copies) {
    if (copy.is_stray()) strays.push_back(copy.shard);
  }
  if (strays.empty()) return "";
  return address + " holds " + (strays.size() == 1 ? "a stray copy" : "stray copies") + " of " +
         NameShards(strays) + ", which no query reads";
}

std::string StrayCommands(const std::string& address) {
  return "influxd-ctl strays lists them; run influxd-ctl strays merge " + address +
         " to add their points to the owners, deleted points included, or influxd-ctl strays " +
         "delete " + address + " to discard them";
}

std::string NameShards(const std::vector<ShardId>& shards) {
  std::string out = shards.size() == 1 ? "shard " : "shards ";
  for (std::size_t i = 0; i < shards.size() && i < kShardsNamed; ++i) {
    out += (i == 0 ? "" : ", ") + std::to_string(shards[i].value());
  }
  if (shards.size() > kShardsNamed) {
    out += " and " + std::to_string(shards.size() - kShardsNamed) + " more";
  }
  return out;
}

}  // namespace almanac::server
