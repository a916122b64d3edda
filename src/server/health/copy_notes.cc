// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/copy_notes.h"

#include <algorithm>
#include <string>

#include "model/lookups.h"
#include "server/census/copy_review.h"
#include "server/fitness/readiness.h"

namespace almanac::server {
namespace {

void AddJoiningNote(const fitness::Judge& judge, const model::Node& node,
                    std::vector<HealthReason>* out) {
  if (!judge.Joining().contains(node.id)) return;
  std::vector<ShardId> shards = judge.Joining().at(node.id).shards;
  std::ranges::sort(shards);
  const bool gets_clients = ReadinessOf(judge, node.id).gets_clients();
  out->push_back({.code = "copy-joining",
                  .text = "data node " + node.tcp_address + " is a new owner of " +
                          NameShards(shards) +
                          ", and lacks the newest points, because writes have outrun the merge; " +
                          (gets_clients ? "the queries of its clients miss them"
                                        : "it gets no clients until it has caught up"),
                  .advice = "wait for the job; to avoid this, set [shards] merge-write-rate to at "
                            "least twice the values that clients write to a shard per second"});
}

void AddUnloadedNote(const CensusReport& census, const model::Node& node,
                     std::vector<HealthReason>* out) {
  if (!census.review || !census.review->files.contains(node.id)) return;
  std::vector<ShardId> shards;
  for (const ShardId id : census.review->files.at(node.id).unloaded) {
    const model::ShardView shard = model::FindShard(*census.cluster, id);
    if (shard && shard.is_live && shard.owners->Contains(node.id)) shards.push_back(id);
  }
  if (shards.empty()) return;
  out->push_back({.code = "copy-without-files",
                  .text = "data node " + node.tcp_address + " has started without the files of " +
                          NameShards(shards) +
                          "; either a DELETE or DROP has removed them, or it failed to read them",
                  .advice = "restart the node once more, which loads any files that exist; until "
                            "then, no job, comparison or backup uses these copies"});
}

}  // namespace

void AddCopyNotes(const ClusterFacts& facts, std::vector<HealthReason>* out) {
  const CensusReport& census = *facts.health.census;
  if (!census.cluster) return;
  const fitness::Judge judge(census);
  for (const DataNodeReport& node : census.nodes) {
    AddJoiningNote(judge, node.node, out);
    AddUnloadedNote(census, node.node, out);
  }
}

}  // namespace almanac::server
