// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/shard_notes.h"

#include "datanode/data_node_rpc.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"

namespace almanac::supervisor {

std::vector<ShardId> LostShards(const model::Cluster& cluster) {
  std::vector<ShardId> lost;
  model::ObservationsOf(cluster).notes.ForEach([&](ShardId id, const model::ShardNote& note) {
    if (note.presence != model::ShardPresence::kLost) return;
    const model::ShardView shard = model::FindShard(cluster, id);
    if (shard && shard.is_live) lost.push_back(id);
  });
  return lost;
}

bool HasHadPoints(const model::Cluster& cluster, ShardId shard) {
  const model::ShardNote* note = model::ObservationsOf(cluster).notes.Find(shard);
  return note != nullptr && note->bytes > datanode::kBytesWithoutAPointMax &&
         note->presence != model::ShardPresence::kGivenUp;
}

bool IsGivenUp(const model::Cluster& cluster, ShardId shard) {
  const model::ShardNote* note = model::ObservationsOf(cluster).notes.Find(shard);
  return note != nullptr && note->presence == model::ShardPresence::kGivenUp;
}

}  // namespace almanac::supervisor
