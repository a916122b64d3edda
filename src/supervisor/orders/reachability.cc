// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/reachability.h"

#include <set>

#include "datanode/fan_out.h"
#include "model/events/event.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {
namespace {

/// The nodes that may receive an upload at any moment. A test could then stall their writes.
std::set<NodeId> ReceivingNodes(const model::Cluster& cluster, const CensusReport& census) {
  std::set<NodeId> nodes;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (job->state != model::JobState::kRunning) continue;
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (task.step <= model::TaskStep::kCopy) nodes.insert(task.destination);
      return false;
    });
  }
  for (const DataNodeReport& node : census.nodes) {
    if (node.uploaded_at >= census.taken_at) nodes.insert(node.node.id);
  }
  return nodes;
}

struct ConnectionFinding {
  std::string text{};  ///< Empty if every connection works.
  bool has_failed = false;
};

/// Stops at the first problem, because each can take a timeout.
ConnectionFinding TestConnections(const ConnectionProbe& probe, const std::string& address,
                                  const std::set<std::string>& peers) {
  for (const std::string& peer : peers) {
    if (peer == address) continue;
    Result<std::string> failure = probe(address, peer);
    // One lost packet is enough to exceed a node's default dial-timeout.
    if (failure && !failure->empty()) failure = probe(address, peer);
    if (!failure) {
      return {"it is unknown whether " + address + " can connect to " + peer + ": " +
              failure.error().message};
    }
    if (failure->empty()) continue;
    return {address + " cannot connect to " + peer + " (" + model::EventText(*failure) +
                "), so its queries and writes would miss the shards there; check the firewall, "
                "DNS and TLS settings between the data nodes",
            true};
  }
  return {};
}

}  // namespace

Result<std::vector<std::string>> CheckReachability(const ConnectionProbe& probe,
                                                   const model::Cluster& cluster,
                                                   const CensusReport& census,
                                                   const std::vector<model::ShardTask>& tasks,
                                                   bool restore_replicas) {
  std::set<std::string> destinations;
  for (const model::ShardTask& task : tasks) {
    if (task.kind != model::TaskKind::kMove && task.kind != model::TaskKind::kAdd) continue;
    const DataNodeReport* node = census.Find(task.destination);
    if (node != nullptr) destinations.insert(node->node.tcp_address);
  }
  std::vector<std::string> warnings;
  if (!probe || destinations.empty()) return warnings;
  const std::set<NodeId> receiving = ReceivingNodes(cluster, census);
  const auto findings = datanode::AskEach(census.nodes, [&](const DataNodeReport& node) {
    const bool is_idle = node.is_listed() && !receiving.contains(node.node.id);
    return is_idle ? TestConnections(probe, node.node.tcp_address, destinations)
                   : ConnectionFinding();
  });
  for (std::size_t i = 0; i < findings.size(); ++i) {
    if (findings[i].has_failed && !restore_replicas && !census.nodes[i].is_draining) {
      return Fail(ErrorCode::kPrecondition, findings[i].text);
    }
    if (!findings[i].text.empty()) warnings.push_back(findings[i].text);
  }
  return warnings;
}

}  // namespace almanac::supervisor
