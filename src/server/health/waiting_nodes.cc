// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/waiting_nodes.h"

#include <algorithm>

#include "base/text/lists.h"
#include "model/conditions/maintenance.h"
#include "model/events/event_history.h"
#include "server/health/outage.h"

namespace almanac::server {
namespace {

constexpr std::size_t kWaitingNamesMax = 2;
/// Longer than a gateway needs to release its node, and shorter than an announcement lives.
constexpr Duration kLateAnnouncementAge = std::chrono::seconds(20);
/// TCP keep-alive has ended a poll by then. An announcement can stay stuck for much longer.
constexpr Duration kPollWaitMax = std::chrono::seconds(200);
/// A data node that connects to a rebooting host gives up after 30 s, and announces itself later.
constexpr Duration kRedialTime = std::chrono::seconds(45);

bool IsServerInMaintenance(const ClusterFacts& facts, const ServerStatus& server) {
  const std::vector<model::Node>& nodes = facts.cluster->public_state().meta_nodes->nodes;
  const auto node = std::ranges::find(nodes, server.http_address, &model::Node::http_address);
  return node != nodes.end() && model::IsInMaintenance(*facts.cluster, node->id, facts.now);
}

bool IsOrWasJustInMaintenance(const ClusterFacts& facts, const ServerStatus& server) {
  const auto ends = model::EventsOf(facts.cluster->private_state())
                        .Select({.since = facts.now.unix_nanos - kRedialTime.count(),
                                 .action = "maintenance.end"});
  return IsServerInMaintenance(facts, server) ||
         std::ranges::contains(ends, server.http_address, &model::Event::object);
}

/// Whether the server's host may have gone off so recently that no announcement is late yet.
bool MayHaveJustVanished(const ClusterFacts& facts, const std::vector<ServerStatus>& servers,
                         const ServerStatus& server) {
  return facts.announced.contains(server.tcp_address) && !IsServerInMaintenance(facts, server) &&
         !DoesHostRespond(server.http_address, *facts.health.census, servers);
}

/// Only a data node on the server's host shows that. Without one, the server may be frozen.
bool HasLongBeenOff(const ClusterFacts& facts, const std::vector<ServerStatus>& servers,
                    const ServerStatus& server) {
  const supervisor::CensusReport& census = *facts.health.census;
  return !DoesHostRespond(server.http_address, census, servers) &&
         std::ranges::any_of(census.nodes, [&](const supervisor::DataNodeReport& node) {
           return HostPartOf(node.node.tcp_address) == HostPartOf(server.http_address) &&
                  facts.instant - node.down_since.value_or(facts.instant) > kPollWaitMax;
         });
}

bool IsAnnouncementLate(const ClusterFacts& facts, const supervisor::DataNodeReport& node) {
  const auto heard = facts.announced.find(node.node.tcp_address);
  return heard != facts.announced.end() &&
         heard->second.time.value_or(facts.now).unix_nanos <
             facts.now.unix_nanos - kLateAnnouncementAge.count() &&
         node.presence.returned_at < facts.instant - kLateAnnouncementAge;
}

HealthReason WaitingNodesReason(const std::vector<std::string>& nodes,
                                const std::vector<std::string>& servers) {
  return {.code = std::string(kWaitingNodesCode),
          .text = NameList("data node", nodes, kWaitingNamesMax) + " may be waiting for " +
                  NameList("meta server", servers, kWaitingNamesMax) +
                  "; there, CREATE DATABASE, other schema changes and writes to a new shard group "
                  "can hang until the server is back, or for 3 minutes after its host went off",
          .advice =
              "start the server's host, or kill the server if it is frozen; to release a "
              "node at once, see "
              "docs/troubleshooting.md#data-nodes-hang-after-a-meta-servers-machine-vanished"
              "; gateways can do that automatically, see docs/gateway_setup.md",
          .server = servers.front()};
}

}  // namespace

std::optional<HealthReason> FindWaitingNodes(const ClusterFacts& facts,
                                             const std::vector<ServerStatus>& servers,
                                             std::vector<std::string>* silent_nodes) {
  std::vector<std::string> down;
  bool is_planned = true;
  bool is_recent = false;
  bool explains_silence = false;
  for (const ServerStatus& server : servers) {
    explains_silence |= !server.is_up || IsOrWasJustInMaintenance(facts, server);
    if (server.is_up || HasLongBeenOff(facts, servers, server)) continue;
    down.push_back(server.http_address);
    is_planned &= IsServerInMaintenance(facts, server);
    is_recent |= MayHaveJustVanished(facts, servers, server);
  }
  if (!explains_silence) return std::nullopt;
  std::vector<std::string> waiting;
  for (const supervisor::DataNodeReport& node : facts.health.census->nodes) {
    if (node.state == supervisor::DataNodeState::kDown || node.is_refused || node.is_detached)
      continue;
    const bool is_silent = std::erase(*silent_nodes, node.node.http_address) > 0;
    if (is_silent || IsAnnouncementLate(facts, node) || (is_recent && !node.gateway_start)) {
      waiting.push_back(node.node.tcp_address);
    }
  }
  if (down.empty() || waiting.empty()) return std::nullopt;
  HealthReason reason = WaitingNodesReason(waiting, down);
  if (is_planned) reason.verdict = Verdict::kOk;
  return reason;
}

}  // namespace almanac::server
