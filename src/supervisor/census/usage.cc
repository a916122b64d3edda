// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/usage.h"

#include <algorithm>
#include <functional>

#include "model/jobs/barrier_database.h"
#include "model/lookups.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

NamedSize SizeOfPolicy(const CensusReport& census, const model::RetentionPolicy& policy) {
  NamedSize size{policy.name};
  policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
    if (!group->is_live()) return;
    for (const model::Shard& shard : group->shards) {
      std::uint64_t largest = 0;
      for (const model::ShardOwner owner : shard.owners) {
        const std::uint64_t bytes = census.BytesOf(owner.node_id, shard.id).value_or(0);
        largest = std::max(largest, bytes);
        size.all_bytes += bytes;
        size.owners.insert(owner.node_id);
      }
      size.bytes += largest;
    }
  });
  return size;
}

std::vector<DatabaseSize> SizesOfDatabases(const CensusReport& census) {
  std::vector<DatabaseSize> sizes;
  census.cluster->public_state().databases.ForEach([&](const model::Database& database) {
    if (model::IsBarrierDatabase(database.name)) return;
    DatabaseSize size{{database.name}};
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      const NamedSize& part = size.policies.emplace_back(SizeOfPolicy(census, policy));
      size.total.bytes += part.bytes;
      size.total.all_bytes += part.all_bytes;
      size.total.owners.insert(part.owners.begin(), part.owners.end());
    });
    std::ranges::stable_sort(size.policies, std::greater(), &NamedSize::all_bytes);
    sizes.push_back(std::move(size));
  });
  std::ranges::stable_sort(sizes, std::greater(),
                           [](const DatabaseSize& size) { return size.total.all_bytes; });
  return sizes;
}

std::optional<std::map<std::string, std::uint64_t>> SeriesOfDatabases(const CensusReport& census) {
  if (std::ranges::none_of(census.nodes, &DataNodeReport::has_workload)) return std::nullopt;
  std::map<std::string, std::uint64_t> most;
  for (const DataNodeReport& node : census.nodes) {
    // A node that is down counts with its last figures, so that its return does not look like
    // growth.
    if (!node.activity) continue;
    for (const auto& [database, series] : node.activity->statistics.database_series) {
      most[database] = std::max(most[database], series);
    }
  }
  return most;
}

std::optional<std::map<std::string, double>> RatesOfDatabases(const CensusReport& census) {
  bool has_rates = false;
  std::map<ShardId, double> busiest;
  for (const DataNodeReport& node : census.nodes) {
    if (!node.has_workload() || !node.activity->workload.rates) continue;
    has_rates = true;
    for (const auto& [shard, rate] : node.activity->shard_rates) {
      busiest[shard] = std::max(busiest[shard], rate);
    }
  }
  if (!has_rates) return std::nullopt;
  std::map<std::string, double> rates;
  for (const auto& [id, rate] : busiest) {
    if (const model::ShardView shard = model::FindShard(*census.cluster, id)) {
      rates[shard.database->name] += rate;
    }
  }
  return rates;
}

}  // namespace almanac::supervisor
