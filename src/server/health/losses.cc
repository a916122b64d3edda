// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/losses.h"

#include <algorithm>
#include <utility>

#include "base/text/quantities.h"

namespace almanac::server {

DangerousCommand ServerRemoval(const std::string& http_address, const std::string& raft_address,
                               const std::string& through) {
  return {"influxd-ctl" + (through.empty() ? "" : " -bind " + ShellWord(through)) +
              " remove-meta -force -tcpAddr " + ShellWord(raft_address) + " " +
              ShellWord(http_address),
          "gives up the server " + http_address +
              " and its copy of the metadata; it can return only as a new member"};
}

DangerousCommand DataNodeRemoval(const supervisor::CensusReport& census,
                                 const supervisor::DataNodeReport& node) {
  const supervisor::ShardTally& tally = *census.shards;
  std::size_t stranded = 0;
  std::size_t owed = 0;  // Another owner runs, and may lack the newest points.
  for (const supervisor::ShardFault& fault : tally.faults) {
    const supervisor::ShardStanding& shard = fault.standing;
    if (!shard.replicas.empty() || !std::ranges::contains(shard.down, node.node.id)) continue;
    ++(shard.behind.empty() ? stranded : owed);
  }
  // The list of faults is bounded, and holds the ownerless and unavailable shards first.
  const bool is_exact = tally.ownerless + tally.unavailable <= tally.faults.size();
  std::string loss = "gives up " + node.node.tcp_address;
  if (stranded > 0 || !is_exact) {
    loss += std::string(" and the points of ") + (is_exact ? "" : "at least ") +
            FormatCount(stranded, "shard") + (stranded == 1 ? " that has" : " that have") +
            " no other readable replica";
    if (owed > 0) loss += ", and any writes to the other shards that it has not delivered yet";
  } else if (owed > 0) {
    loss +=
        " and any writes that it has not delivered yet, of which it may hold the only copy; "
        "the other owners of its shards keep the points that they have";
  } else {
    loss += " and any points that it has not delivered yet; each of its shards has another replica";
  }
  return {"influxd-ctl remove-data -force " + ShellWord(node.node.tcp_address), std::move(loss)};
}

void AddStrayCommands(const supervisor::DataNodeReport& node, HealthReason* reason) {
  const std::string& address = node.node.tcp_address;
  reason->nodes = {node.node.id};
  if (std::string merge = supervisor::StrayMergeCommand(address, node.unowned); !merge.empty()) {
    reason->commands.push_back(std::move(merge));
  }
  if (std::string erase = supervisor::StrayDeleteCommand(address, node.unowned); !erase.empty()) {
    reason->dangerous.push_back({std::move(erase), "deletes these copies from " + address +
                                                       ", with any points that only they hold"});
  }
}

}  // namespace almanac::server
