// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/drain_advice.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text/lists.h"
#include "model/lookups.h"
#include "supervisor/fitness/judge.h"

namespace almanac::server {
namespace {

constexpr std::size_t kDrainsNamed = 5;

/// The addresses of just enough draining nodes to give each shard its replicas.
std::vector<std::string> DrainsInTheWay(const supervisor::CensusReport& report) {
  using supervisor::fitness::Condition;
  constexpr auto kDestination = supervisor::fitness::Purpose::kDestination;
  const supervisor::fitness::Judge judge(report);
  std::set<std::string> needed;
  for (const supervisor::ShardFault& fault : report.shards->faults) {
    const model::ShardView shard = model::FindShard(*report.cluster, fault.shard);
    if (!shard || fault.standing.health != supervisor::ShardHealth::kUnderReplicated) continue;
    std::size_t usable = 0;
    std::vector<std::string> draining;
    for (const supervisor::DataNodeReport& node : report.nodes) {
      const supervisor::fitness::Conditions is = judge.OfNode(node.node.id);
      if (shard.owners->Contains(node.node.id)) {
        if (!is.Has(Condition::kDown)) ++usable;
      } else if (IsFit(is, kDestination) || needed.contains(node.node.tcp_address)) {
        ++usable;
      } else if (IsBarredOnlyBy(is, kDestination, Condition::kDraining)) {
        draining.push_back(node.node.tcp_address);
      }
    }
    for (const std::string& address : draining) {
      if (usable++ < fault.standing.wanted) needed.insert(address);
    }
  }
  return {needed.begin(), needed.end()};
}

}  // namespace

bool LacksNodesForHeal(const supervisor::CensusReport& report, NodeId owner) {
  const auto running = std::ranges::count_if(report.nodes, [](const auto& node) {
    return node.state != supervisor::DataNodeState::kDown;
  });
  return std::ranges::any_of(report.shards->faults, [&](const supervisor::ShardFault& fault) {
    const supervisor::ShardStanding& shard = fault.standing;
    return shard.health == supervisor::ShardHealth::kUnderReplicated &&
           std::cmp_less(running, shard.wanted) &&
           (owner == NodeId() ? !shard.down.empty() : std::ranges::contains(shard.down, owner));
  });
}

void NameDrainsBeforeHeal(const supervisor::CensusReport& report, HealthReason* reason) {
  if (!report.cluster ||
      std::ranges::none_of(report.nodes, &supervisor::DataNodeReport::is_draining))
    return;
  const std::vector<std::string> nodes = DrainsInTheWay(report);
  if (nodes.empty()) return;
  reason->advice += "; heal finds no node for a replica while " + AbridgeList(nodes, kDrainsNamed) +
                    (nodes.size() == 1 ? " is" : " are") +
                    " draining, so first end the drain, or add a data node";
  for (const std::string& address : nodes) {
    reason->commands.insert(reason->commands.end() - 1,
                            "influxd-ctl drain " + ShellWord(address) + " -cancel");
  }
}

}  // namespace almanac::server
