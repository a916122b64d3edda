// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/fitness/live_readiness.h"

#include <algorithm>

namespace almanac::server::fitness {

bool CountsAsStarting(const Census& census, const Evidence& evidence, NodeId id) {
  const CensusReport& report = evidence.census;
  const DataNodeReport* node = report.Find(id);
  if (node == nullptr) return false;
  const Certainty absence = census.AbsenceSince(*node);
  if (absence != Certainty::kUnknown) return absence >= Certainty::kSuspected;
  const bool may_own_shards =
      node->shard_count > 0 ||
      evidence.cluster.public_state().max_shard_id != report.cluster->public_state().max_shard_id;
  // A checked node must be there to take the clients. Otherwise a new cluster's first write would
  // bar every node.
  const Judge judge(evidence);
  return may_own_shards && std::ranges::any_of(report.nodes, [&](const DataNodeReport& other) {
           return census.AbsenceSince(other) == Certainty::kRuledOut &&
                  ReadinessOf(judge, other.node.id).gets_clients();
         });
}

Readiness ReadinessNow(const Census& census, Evidence evidence, NodeId asked) {
  if (CountsAsStarting(census, evidence, asked)) evidence.restarted = asked;
  return ReadinessOf(Judge(evidence), asked);
}

}  // namespace almanac::server::fitness
