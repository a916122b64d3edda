// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards/minimum_warning.h"

#include <vector>

#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "model/events/event.h"
#include "model/jobs/barrier_database.h"
#include "model/placement/homes.h"

namespace almanac::server {

std::string WarnOfMinimum(const model::Cluster& cluster, std::size_t nodes_left) {
  constexpr std::size_t kNamedMax = 3;
  std::vector<std::string> names;
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    if (model::IsBarrier(database) || database.name == model::kInternalDatabase) return;
    if (model::RulesOf(cluster).MinReplicasOf(database.name) <= nodes_left) return;
    names.push_back(model::EventText(database.name));
  });
  if (nodes_left == 0 || names.empty()) return "";
  return "the removal leaves " + FormatCount(nodes_left, "data node") +
         ", fewer than the minimum of replicas of " + NameList("database", names, kNamedMax) +
         "; when you add a data node, the leader restores the replicas";
}

}  // namespace almanac::server
