// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/outage.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <utility>

#include "base/text/ages.h"
#include "base/text/lists.h"
#include "server/health/drain_advice.h"
#include "server/health/waiting_nodes.h"

namespace almanac::server {
namespace {

constexpr std::size_t kOutageNamesMax = 5;

using DownNodes = std::vector<const supervisor::DataNodeReport*>;

std::set<std::string> FindDownHosts(const DownNodes& down, const supervisor::CensusReport& census,
                                    const std::vector<ServerStatus>& servers) {
  std::set<std::string> hosts;
  for (const supervisor::DataNodeReport* node : down) {
    const std::string host = HostPartOf(node->node.tcp_address);
    const auto is_there = [&](const ServerStatus& at) {
      return HostPartOf(at.http_address) == host;
    };
    if (std::ranges::any_of(servers, is_there) &&
        !DoesHostRespond(node->node.tcp_address, census, servers)) {
      hosts.insert(host);
    }
  }
  return hosts;
}

/// The shortest silence. It may have begun before this server started.
std::string SilenceText(const DownNodes& down, const supervisor::CensusReport& census) {
  Duration shortest = Duration::max();
  for (const supervisor::DataNodeReport* node : down) {
    const std::int64_t now = census.taken_at_wall.unix_nanos;
    const Duration unheard(now - node->last_contact.value_or(census.taken_at_wall).unix_nanos);
    const Duration seen_down = census.taken_at - node->down_since.value_or(census.taken_at);
    shortest = std::min(shortest, std::max(unheard, seen_down));
  }
  const auto whole_seconds = std::max<std::int64_t>(shortest / std::chrono::seconds(1), 1);
  const bool is_exact = down.size() == 1 && down.front()->last_contact.has_value();
  return (is_exact ? "" : "at least ") + FormatAge(static_cast<std::uint64_t>(whole_seconds));
}

std::string OutageText(const DownNodes& down, const std::set<std::string>& hosts,
                       const supervisor::CensusReport& census) {
  std::vector<std::string> others;
  for (const supervisor::DataNodeReport* node : down) {
    const std::string& address = node->node.tcp_address;
    if (!hosts.contains(HostPartOf(address))) others.push_back(address);
  }
  std::vector<std::string> subjects;
  if (!hosts.empty()) subjects.push_back(NameList("host", hosts, kOutageNamesMax));
  if (!others.empty()) subjects.push_back(NameList("data node", others, kOutageNamesMax));
  return FormatList(subjects, " and ") + (hosts.size() + others.size() == 1 ? " has" : " have") +
         " not responded for " + SilenceText(down, census);
}

const char* ImpactOnClients(const supervisor::CensusReport& census, bool may_nodes_wait) {
  const auto is_down = [](const supervisor::DataNodeReport& node) {
    return node.state == supervisor::DataNodeState::kDown;
  };
  if (std::ranges::all_of(census.nodes, is_down)) return "no data node is left to serve clients";
  const supervisor::ShardTally& tally = *census.shards;
  if (tally.fewest_replicas == 0U) {
    const auto awaits_sender = [](const supervisor::DataNodeReport& node) {
      return !node.silent_senders.empty();
    };
    const std::size_t other_faults = tally.unavailable + tally.ownerless + tally.incomplete +
                                     tally.unindexed + tally.incomparable + tally.stranded.size();
    if (other_faults == 0 && std::ranges::any_of(census.nodes, awaits_sender)) {
      return "clients of the other data nodes can still query every shard, but the newest writes "
             "may wait on a node that is down, and queries miss those";
    }
    return "some shards have no complete replica left, so queries can fail or miss points, and "
           "writes to those shards can fail";
  }
  if (may_nodes_wait) {
    return "clients of the other data nodes can still query every shard, but some writes can "
           "hang; a request that was under way can hang or fail";
  }
  return "clients of the other data nodes can still query every shard, and write with consistency "
         "one or any; a request that was under way can hang or fail";
}

bool IsWaitOfNodes(const Cause& cause) { return cause.fault.code == kWaitingNodesCode; }

}  // namespace

std::string HostPartOf(const std::string& address) { return address.substr(0, address.rfind(':')); }

bool DoesHostRespond(const std::string& address, const supervisor::CensusReport& census,
                     const std::vector<ServerStatus>& servers) {
  const std::string host = HostPartOf(address);
  const auto is_server_there = [&](const ServerStatus& server) {
    return server.is_up && HostPartOf(server.http_address) == host;
  };
  const auto is_node_there = [&](const supervisor::DataNodeReport& node) {
    return (node.state != supervisor::DataNodeState::kDown || node.is_refused) &&
           HostPartOf(node.node.tcp_address) == host;
  };
  return std::ranges::any_of(servers, is_server_there) ||
         std::ranges::any_of(census.nodes, is_node_there);
}

std::vector<Cause> ExplainOutage(std::vector<Cause> causes, const supervisor::CensusReport& census,
                                 const std::vector<ServerStatus>& servers) {
  const auto outage = std::ranges::find_if(
      causes, [](const Cause& cause) { return cause.fault.code == "data-node-down"; });
  if (outage == causes.end()) return causes;
  HealthReason& fault = outage->fault;
  DownNodes down;
  for (const supervisor::DataNodeReport& node : census.nodes) {
    if (!std::ranges::contains(fault.nodes, node.node.id)) continue;
    down.push_back(&node);
    if (down.size() > kOutageNamesMax) continue;
    outage->errors.push_back("data node " + node.node.tcp_address + ": " + node.problem);
  }
  if (down.empty()) return causes;
  const std::set<std::string> hosts = FindDownHosts(down, census, servers);
  fault.text = OutageText(down, hosts, census);
  // Without a leader, this server's metadata may be old, and no shard group can be created.
  if (std::ranges::any_of(servers, &ServerStatus::is_leader))
    outage->impact = ImpactOnClients(census, std::ranges::any_of(causes, IsWaitOfNodes));
  if (hosts.empty()) return causes;
  fault.advice = "check the power and the network of " + NameList("host", hosts, kOutageNamesMax) +
                 ", and start the services that are down; only if a host is lost permanently, " +
                 (LacksNodesForHeal(census) ? kAddNodeFirst : "") +
                 "restore its replicas and remove its data node and its server";
  const auto is_on_down_host = [&](const Cause& cause) {
    return !cause.fault.server.empty() && hosts.contains(HostPartOf(cause.fault.server));
  };
  for (const Cause& cause : causes) {
    if (!is_on_down_host(cause)) continue;
    if (IsWaitOfNodes(cause)) {
      outage->effects.insert(outage->effects.begin(), cause.fault);
      continue;
    }
    outage->effects.emplace_back(cause.fault).text = "meta server " + cause.fault.text;
    std::ranges::copy(cause.fault.dangerous, std::back_inserter(fault.dangerous));
  }
  std::erase_if(causes, is_on_down_host);
  return causes;
}

}  // namespace almanac::server
