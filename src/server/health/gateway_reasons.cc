// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/gateway_reasons.h"

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text/lists.h"
#include "supervisor/placement/plan_notes.h"

namespace almanac::server {
namespace {

std::string NameGatewayNodes(const std::vector<std::string>& addresses) {
  return NameList("data node", addresses, 3);
}

std::vector<std::string> AddressesWhere(const supervisor::CensusReport& census,
                                        bool supervisor::DataNodeReport::* flag) {
  std::vector<std::string> addresses;
  for (const supervisor::DataNodeReport& node : census.nodes) {
    if (node.*flag) addresses.push_back(node.node.tcp_address);
  }
  return addresses;
}

/// An operator can accept what a failure does to bare nodes. A split database gives wrong answers
/// while all of them are healthy, so it keeps the warning until a job gathers it.
void AddBareNodes(const ClusterFacts& facts, ClusterStatus* status) {
  const supervisor::CensusReport& census = *facts.health.census;
  const std::vector<std::string> bare = census.NodesWithoutGateway();
  std::vector<std::string> open;
  for (const supervisor::DataNodeReport& node : census.nodes) {
    if (node.gateway_start && node.client_port != wire::ClientPort::kGuarded) {
      open.push_back(node.node.tcp_address);
    }
  }
  if (bare.empty() && open.empty()) return;
  HealthReason reason{.code = "no-gateways", .text = "", .advice = ""};
  std::set<std::string> split;
  if (bare.empty()) {
    reason.text = "clients can bypass the gateway of " + NameGatewayNodes(open) +
                  ", so users can get more than they were granted, and queries can lack points";
    reason.advice =
        "upgrade each of those gateways, give it the client port, turn off its node's Unix socket, "
        "and restart both, as in docs/gateway_setup.md";
  } else {
    reason.text =
        "no gateway runs on " + NameGatewayNodes(bare) +
        ", so after a failure, queries can silently lack points, and the leader may not "
        "fill replicas or recompute results; users can also get more than they were granted";
    reason.advice = "add gateways, as in docs/gateway_setup.md";
    split.insert_range(census.shards->split);
  }
  if (!split.empty()) {
    reason.text += "; even now, queries of the split " +
                   supervisor::placement::NameDatabases(split) + " can return nothing at random";
  }
  if (!supervisor::placement::StayingSplit(*census.cluster, split).empty()) {
    reason.advice += "; until then, keep each database together, as the note on split ones advises";
  } else if (facts.expects_gateways) {
    reason.advice +=
        "; or accept the risk with [shards] expect-gateways = false on the servers, and "
        "restart them one at a time";
  } else {
    return status->notes.push_back(std::move(reason));
  }
  status->reasons.push_back(std::move(reason));
}

void AddSilentGateways(const supervisor::CensusReport& census, std::vector<HealthReason>* out) {
  const auto nodes = AddressesWhere(census, &supervisor::DataNodeReport::is_gateway_silent);
  if (nodes.empty()) return;
  out->push_back({.code = "gateway-silent",
                  .text = "the gateway of " + NameGatewayNodes(nodes) +
                          " does not reach the leader, so it also serves reads that lack points",
                  .advice =
                      "the gateway's log names the cause; check its SSL_CERT_FILE, the node's "
                      "meta-internal-shared-secret, and the network to the meta servers"});
}

void AddLongPools(const supervisor::CensusReport& census, std::vector<HealthReason>* out) {
  const auto nodes = AddressesWhere(census, &supervisor::DataNodeReport::has_long_pool);
  if (nodes.empty() || census.nodes.size() < 2) return;
  out->push_back({.code = "pool-idle-time",
                  .text = "pool-max-idle-time is above 2s on " + NameGatewayNodes(nodes) +
                          ", so queries can return nothing after the restart of a gateway",
                  .advice = "set pool-max-idle-time = \"2s\" under [coordinator], and restart each "
                            "of those nodes and its gateway, one at a time"});
}

}  // namespace

void AddGatewayReasons(const ClusterFacts& facts, ClusterStatus* status) {
  AddBareNodes(facts, status);
  AddSilentGateways(*facts.health.census, &status->notes);
  AddLongPools(*facts.health.census, &status->reasons);
}

}  // namespace almanac::server
