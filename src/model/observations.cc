// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/observations.h"

#include <algorithm>

#include "model/cluster.h"

namespace almanac::model {

SequenceDigest ShardVerdictTraits::Of(const ShardVerdict& verdict) {
  DigestBuilder builder;
  builder.Add(verdict.shard.value())
      .Add(verdict.listings)
      .Add(static_cast<std::uint64_t>(verdict.compared_at))
      .Add(verdict.conflicts)
      .Add(verdict.problem);
  for (const IncompleteCopy& copy : verdict.incomplete) {
    builder.Add(copy.node.value()).Add(copy.missing);
  }
  return SequenceDigest(builder.Finish());
}

const NotedCondition* Observations::Find(NodeId node, NodeCondition condition) const {
  const auto found = std::ranges::find_if(conditions, [&](const NotedCondition& noted) {
    return noted.node == node && noted.condition == condition;
  });
  return found == conditions.end() ? nullptr : &*found;
}

Digest StateDigest(const Observations& observations) {
  DigestBuilder builder;
  builder.Add(observations.leader.value()).Add(observations.verdicts.summary().Finish());
  for (const NotedCondition& noted : observations.conditions) {
    builder.Add(noted.node.value())
        .Add(std::uint64_t{static_cast<std::uint32_t>(noted.condition)})
        .Add(static_cast<std::uint64_t>(noted.since));
  }
  return builder.Finish();
}

const Observations& ObservationsOf(const PrivateState& state) {
  static const Observations none;
  return state.observations ? *state.observations : none;
}

const Observations& ObservationsOf(const Cluster& cluster) {
  return ObservationsOf(cluster.private_state());
}

std::string_view Name(NodeCondition condition) {
  switch (condition) {
    case NodeCondition::kDown:
      return "down";
    case NodeCondition::kFull:
      return "full";
  }
  return "unknown";
}

}  // namespace almanac::model
