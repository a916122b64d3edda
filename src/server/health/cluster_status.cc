// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/cluster_status.h"

#include <algorithm>
#include <utility>

#include "base/go/go_time.h"
#include "base/text/quantities.h"
#include "model/events/event_history.h"
#include "model/lookups.h"
#include "server/census/census_report.h"
#include "server/health/losses.h"

namespace almanac::server {
namespace {

constexpr Duration kCertificateNotice = std::chrono::hours(14 * 24);
/// A node that is told to leave waits this long for its removal, and announces itself meanwhile.
constexpr Duration kLeavingTime = std::chrono::seconds(10);
/// Of one kind. The list of data nodes has the others.
constexpr std::size_t kNodeReasonsMax = 5;

std::vector<ServerStatus> ServersOf(const HealthFacts& facts) {
  const consensus::MemberStatus raft = facts.raft.value_or(consensus::MemberStatus());
  std::vector<ServerStatus> servers = {{facts.self_http, facts.self_raft,
                                        raft.leadership.role == consensus::Role::kLeader,
                                        raft.configuration.HasVoter(raft.self), true}};
  for (const MemberFact& member : facts.members) {
    const auto peer = std::ranges::find(raft.peers, member.id, &consensus::PeerProgress::id);
    const bool is_up = member.is_up.value_or(peer != raft.peers.end() && peer->is_active);
    servers.push_back({member.http_address, member.raft_address, false, member.is_voter, is_up});
  }
  std::ranges::sort(servers, {}, &ServerStatus::http_address);
  return servers;
}

std::size_t SpareServers(const std::vector<ServerStatus>& servers) {
  std::size_t voters = 0;
  std::size_t up = 0;
  for (const ServerStatus& server : servers) {
    if (server.is_voter) ++voters;
    if (server.is_voter && server.is_up) ++up;
  }
  return up - std::min(up, voters / 2 + 1);
}

std::size_t SpareDataNodes(const CensusReport& census) {
  const auto up = static_cast<std::size_t>(std::ranges::count_if(
      census.nodes, [](const DataNodeReport& node) { return node.state != DataNodeState::kDown; }));
  return std::max<std::size_t>(census.shards->fewest_replicas.value_or(up), 1) - 1;
}

void AddDataNodes(const CensusReport& census, std::vector<HealthReason>* out) {
  std::map<std::string, std::size_t> counts;
  for (const DataNodeReport& node : census.nodes) {
    const auto add = [&](HealthReason reason) {
      reason.nodes = {node.node.id};
      if (++counts[reason.code] <= kNodeReasonsMax) out->push_back(std::move(reason));
    };
    const std::string name = "data node " + node.node.tcp_address;
    const std::string word = ShellWord(node.node.tcp_address);
    if (node.state == DataNodeState::kDown && !node.is_refused) {
      add({.code = "data-node-down",
           .text = name + " is down: " + node.problem,
           .advice = "start it; only if it is lost permanently, restore its replicas and remove it",
           .commands = {"influxd-ctl heal " + word},
           .dangerous = {DataNodeRemoval(census, node)}});
    } else if (node.state != DataNodeState::kDown && !node.problem.empty()) {
      add({Verdict::kDegraded, "data-node-unlisted", name + " responds, but " + node.problem,
           "check its log"});
    }
    if (node.is_full) {
      add({Verdict::kDegraded,
           "data-node-full",
           name + " has run out of disk space, and gets no more copies",
           "free space or enlarge its disk; restart it, because writes to a shard that met the "
           "full disk fail until then; then clear the mark",
           {"influxd-ctl clear-full " + word}});
    }
  }
}

/// A node that is down has a reason of its own.
void AddHandoff(const ClusterFacts& facts, std::vector<HealthReason>* out) {
  const auto address_if_up = [&](NodeId id) {
    const DataNodeReport* node = facts.health.census->Find(id);
    return node == nullptr || node->state == DataNodeState::kDown ? "" : node->node.tcp_address;
  };
  std::size_t count = 0;
  for (const auto& [route, shards] : facts.handoff.stalled) {
    const std::string sender = address_if_up(route.first);
    const std::string target = address_if_up(route.second);
    if (sender.empty() || target.empty() || ++count > kNodeReasonsMax) continue;
    std::string text = "data node " + sender;
    text.append(" cannot deliver its queued points of ").append(FormatCount(shards, "shard"));
    text.append(" to ").append(target).append(", whose queries miss them");
    out->push_back({Verdict::kDegraded, "handoff-stalled", std::move(text),
                    "check the receiving node's log and disk, and the network between the two; "
                    "the sender drops queued points after its max-age, and queues no more once it "
                    "reaches its max-size"});
    out->back().nodes = {route.second};
  }
  count = 0;
  for (const auto& [node, reason] : facts.handoff.unknown) {
    if (address_if_up(node).empty() || ++count > kNodeReasonsMax) continue;
    out->push_back({Verdict::kDegraded, "handoff-unknown", reason,
                    "open the node's HTTP port to the meta servers, or set [shards] debug-user and "
                    "debug-password; until then, stalled handoff goes unnoticed, and moves keep "
                    "the source's files"});
    out->back().nodes = {node};
  }
}

/// The last announcement of a node that was removed outlives the removal.
bool WasHeardSinceRemoval(const model::Cluster& cluster, const Announcement& heard) {
  const std::int64_t heard_at = heard.time.value_or(WallTime()).unix_nanos;
  const auto removals =
      model::EventsOf(cluster.private_state())
          .Select({.since = heard_at - kLeavingTime.count(), .action = "data-node.remove"});
  return std::ranges::none_of(
      removals, [&](const model::Event* event) { return event->object == heard.tcp_address; });
}

/// Older metadata can lack a node that has joined since, and that still holds points.
void AddUnregistered(const ClusterFacts& facts, std::vector<HealthReason>* out) {
  const std::vector<model::Node>& nodes = facts.cluster->public_state().data_nodes->nodes;
  std::size_t count = 0;
  for (const auto& [address, heard] : facts.announced) {
    if (heard.node_type != "data" ||
        std::ranges::count(nodes, address, &model::Node::tcp_address) ||
        !WasHeardSinceRemoval(*facts.cluster, heard)) {
      continue;
    }
    out->push_back({Verdict::kDegraded,
                    "data-node-unregistered",
                    "data node " + address + " announces itself, but is not in the metadata",
                    "add it, because no query reads its points; if it was removed, stop it",
                    {"influxd-ctl add-data " + ShellWord(address)}});
    if (++count == kNodeReasonsMax) break;
  }
}

void AddCertificates(const ClusterFacts& facts, ClusterStatus* status) {
  for (const ServerStatus& server : status->servers) {
    const auto heard = facts.announced.find(server.tcp_address);
    if (heard == facts.announced.end()) continue;
    const std::optional<WallTime> expiry = heard->second.certificate_expiry;
    if (!expiry || expiry->unix_nanos > facts.now.unix_nanos + kCertificateNotice.count()) continue;
    status->reasons.push_back(
        {Verdict::kDegraded,
         "certificate-expiring",
         "the certificate of " + server.http_address + " is valid until " + FormatGoTime(*expiry),
         "replace the files of https-certificate and https-private-key, and reload that server",
         {"systemctl reload influxd-meta"}});
  }
}

/// A point that was acknowledged from a handoff queue is on no replica yet.
std::size_t CountVerified(const ClusterFacts& facts) {
  const CensusReport& census = *facts.health.census;
  std::size_t verified = census.shards->verified;
  for (const ShardId id : facts.queued) {
    const model::ShardView shard = model::FindShard(*census.cluster, id);
    if (shard && shard.is_live && shard.database->name != kMonitorDatabaseName && verified > 0 &&
        census.Classify({id, shard.owners->list(), {}}, 1).is_verified) {
      --verified;
    }
  }
  return verified;
}

}  // namespace

std::string_view Name(Severity severity) {
  return severity == Severity::kOk ? "ok" : severity == Severity::kWarning ? "warning" : "critical";
}

Severity SeverityOf(const HealthReason& reason) {
  return reason.verdict == Verdict::kFail || reason.hides_points ? Severity::kCritical
                                                                 : Severity::kWarning;
}

ClusterStatus AssessCluster(const ClusterFacts& facts) {
  const CensusReport& census = *facts.health.census;
  ClusterStatus status;
  status.servers = ServersOf(facts.health);
  // A node that is down has a reason of its own.
  HealthFacts health = facts.health;
  for (const DataNodeReport& node : census.nodes) {
    if (node.state == DataNodeState::kDown) std::erase(health.silent_nodes, node.node.http_address);
  }
  for (const ServerStatus& server : status.servers) {
    if (!server.is_up) std::erase(health.silent_nodes, server.http_address);
  }
  status.reasons = Assess(health).reasons;
  AddDataNodes(census, &status.reasons);
  AddHandoff(facts, &status.reasons);
  AddUnregistered(facts, &status.reasons);
  AddCertificates(facts, &status);
  std::ranges::stable_sort(status.reasons, std::greater<>(), SeverityOf);
  if (!status.reasons.empty()) status.verdict = SeverityOf(status.reasons.front());
  status.verified = CountVerified(facts);
  if (census.shards->replicated > 0) {
    status.verified_percent = status.verified * 100 / census.shards->replicated;
  }
  status.spare_servers = facts.health.leader_http.empty() ? 0 : SpareServers(status.servers);
  status.spare_data_nodes = SpareDataNodes(census);
  return status;
}

}  // namespace almanac::server
