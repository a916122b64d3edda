// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/copy_notes.h"

#include <algorithm>
#include <string>

#include "model/lookups.h"
#include "supervisor/fitness/readiness.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::server {
namespace {

std::string AdviseOnJoining(const ClusterFacts& facts, const model::Node& node) {
  const std::string wait =
      "wait for the job, as backups and continuous queries of these shards do; ";
  const auto slow = facts.slow_merges.find(node.id);
  if (slow == facts.slow_merges.end()) {
    return wait +
           "so that writes do not outrun a merge, set [shards] merge-write-rate to at least twice "
           "the values that clients "
           "write to a shard per second";
  }
  return wait + "the merge reached only " + std::to_string(slow->second) +
         " values per second, so merge-write-rate is not the limit; check the link from the leader "
         "to " +
         node.tcp_address + " and to the source, the load of both, and merge-read-rate";
}

void AddJoiningNote(const ClusterFacts& facts, const supervisor::fitness::Judge& judge,
                    const model::Node& node, std::vector<HealthReason>* out) {
  if (!judge.Joining().contains(node.id)) return;
  std::vector<ShardId> shards = judge.Joining().at(node.id).shards;
  std::ranges::sort(shards);
  const bool gets_clients = ReadinessOf(judge, node.id).gets_clients();
  out->push_back({.code = "copy-joining",
                  .text = "data node " + node.tcp_address + " is a new owner of " +
                          supervisor::NameShards(shards) +
                          ", and lacks the newest points, because writes have outrun the merge or "
                          "its source was still waiting for handoff; " +
                          (gets_clients ? "the queries of its clients miss them"
                                        : "it gets no clients until it has caught up"),
                  .advice = AdviseOnJoining(facts, node)});
}

void AddUnloadedNote(const supervisor::CensusReport& census, const model::Node& node,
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
                          supervisor::NameShards(shards) +
                          "; either a DELETE or DROP has removed them, or it failed to read them",
                  .advice = "restart the node once more, which loads any files that exist; until "
                            "then, no job, comparison or backup uses these copies"});
}

}  // namespace

void AddCopyNotes(const ClusterFacts& facts, std::vector<HealthReason>* out) {
  const supervisor::CensusReport& census = *facts.health.census;
  if (!census.cluster) return;
  const supervisor::fitness::Judge judge(census);
  for (const supervisor::DataNodeReport& node : census.nodes) {
    AddJoiningNote(facts, judge, node.node, out);
    AddUnloadedNote(census, node.node, out);
  }
}

}  // namespace almanac::server
