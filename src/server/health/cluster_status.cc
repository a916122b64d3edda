// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/cluster_status.h"
#include "server/health/clock_reasons.h"
#include "server/health/shard_reasons.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/go/go_time.h"
#include "model/conditions/maintenance.h"
#include "model/events/event_history.h"
#include "model/lookups.h"
#include "server/health/disks.h"
#include "server/health/gap_reasons.h"
#include "server/health/gateway_reasons.h"
#include "server/health/node_reasons.h"
#include "server/health/notes.h"
#include "server/health/placement_reasons.h"
#include "server/health/repairs.h"
#include "server/health/waiting_nodes.h"
#include "server/leases/querier_advice.h"
#include "supervisor/census/census_report.h"
#include "supervisor/fitness/standing.h"

namespace almanac::server {
namespace {

constexpr Duration kCertificateNotice = std::chrono::hours(14 * 24);
/// A removed node can keep announcing itself for this long, while it waits to see its removal.
constexpr Duration kLeavingTime = std::chrono::seconds(10);
/// The time allowed for a restarted node's announcement to reach the leader through another server.
constexpr Duration kAnnouncingTime = std::chrono::seconds(30);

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

std::size_t SpareDataNodes(const supervisor::CensusReport& census) {
  const auto up = static_cast<std::size_t>(
      std::ranges::count_if(census.nodes, [](const supervisor::DataNodeReport& node) {
        return node.state != supervisor::DataNodeState::kDown;
      }));
  return std::max<std::size_t>(census.shards->fewest_replicas.value_or(up), 1) - 1;
}

/// False for an announcement that the node may have sent before it learned of its removal, or
/// before update-data gave its place to another node.
bool WasHeardSinceRemoval(const model::Cluster& cluster, const Announcement& heard) {
  const std::int64_t heard_at = heard.time.value_or(WallTime()).unix_nanos;
  const auto& events = model::EventsOf(cluster.private_state());
  const auto removals =
      events.Select({.since = heard_at - kLeavingTime.count(), .action = "data-node.remove"});
  // The event of an update names the new address. Any other node announces itself again at once.
  return events.Select({.since = heard_at, .action = "data-node.update"}).empty() &&
         std::ranges::none_of(removals, [&](const model::Event* event) {
           return event->object == heard.tcp_address;
         });
}

/// Reports nodes that announce themselves but are not in the metadata, as after a restore.
void AddUnregistered(const ClusterFacts& facts, std::vector<HealthReason>* out) {
  std::size_t count = 0;
  for (const auto& [address, heard] : facts.announced) {
    if (heard.node_type != "data" || model::FindDataNode(*facts.cluster, address) != nullptr ||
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
         "replace the files of https-certificate and https-private-key, and reload that server; if "
         "the date is that of an authority, renew the authority first",
         {"systemctl reload influxd-meta"}});
  }
  std::size_t count = 0;
  for (const supervisor::DataNodeReport& node : facts.health.census->nodes) {
    const std::optional<WallTime> expiry = node.certificate_expiry;
    if (!expiry || expiry->unix_nanos > facts.now.unix_nanos + kCertificateNotice.count()) continue;
    if (++count > kNodeReasonsMax) break;
    const std::string& address = node.node.tcp_address;
    status->reasons.push_back(
        {Verdict::kDegraded,
         "certificate-expiring",
         "the certificate of data node " + address + " is valid until " + FormatGoTime(*expiry),
         "replace the files of its https-certificate and https-private-key, under [coordinator] "
         "and [http], and restart it; if the date is that of an authority, renew the authority "
         "first",
         {"influxd-ctl maintenance start " + ShellWord(address)}});
  }
}

/// Takes the servers that are down for maintenance out of the facts, and returns their number. The
/// notes name them.
std::size_t ExcuseServers(const ClusterFacts& facts, HealthFacts* health) {
  if (!health->raft) return 0;
  std::size_t count = 0;
  for (const model::Member& member : facts.cluster->private_state().members->members) {
    const NodeId node = MetaNodeIdOf(*facts.cluster, member);
    if (!model::IsInMaintenance(*facts.cluster, node, facts.now)) continue;
    std::erase(health->silent_nodes, member.http_address);
    count += std::erase_if(health->raft->peers, [&](const consensus::PeerProgress& peer) {
      return peer.id == member.raft_id && !peer.is_active;
    });
  }
  return count;
}

/// Adds a note, or a warning if no node runs the continuous queries.
void AddUnsafeQueriers(const ClusterFacts& facts, ClusterStatus* status) {
  const auto& [nodes, stopped_since, ahead] = facts.unsafe_queriers;
  if (const supervisor::DataNodeReport* holder =
          ahead ? facts.health.census->Find(ahead->node) : nullptr;
      ahead && holder != nullptr) {
    status->reasons.push_back(
        {.code = "continuous-queries-ahead",
         .text = "data node " + holder->node.tcp_address +
                 " has run the continuous queries with a clock that was ahead, and no other node "
                 "can take them over",
         .advice = "correct its clock, restart it, and then run `influxd-ctl recompute` for the "
                   "results since " +
                   FormatGoTime(ahead->since)});
  }
  if (nodes.empty()) return;
  const WallTime last_run = stopped_since.value_or(WallTime());
  const RestartAdvice advice = AdviseRestart(supervisor::fitness::Judge(*facts.health.census),
                                             nodes, last_run == WallTime() ? facts.now : last_run);
  HealthReason reason{
      .code = "continuous-queries-unsafe", .text = advice.cause, .advice = advice.remedy};
  // The tool would print a note's command in place of its advice.
  if (!stopped_since) return status->notes.push_back(std::move(reason));
  if (!advice.needs_outage) {
    reason.commands = {"influxd-ctl maintenance start " + ShellWord(advice.address)};
  }
  reason.code = "continuous-queries-stopped";
  reason.text = "no data node runs the continuous queries: " + reason.text;
  reason.advice = "start a data node that is down, or " + reason.advice;
  status->reasons.push_back(std::move(reason));
}

/// While DNS fails, a server that seems lost may be running too.
void BlameDnsFirst(ClusterStatus* status) {
  for (HealthReason& reason : status->reasons) {
    if (reason.code != "peer-down" && reason.code != "no-leader") continue;
    reason.advice =
        "DNS fails, so the servers may be running without finding each other; repair the name "
        "server first";
    for (auto& command : reason.dangerous) command.is_premature = true;
  }
}

/// The verified shards, less those with a handoff queue, whose points may be on no replica yet.
std::size_t CountVerified(const ClusterFacts& facts) {
  const supervisor::CensusReport& census = *facts.health.census;
  std::size_t verified = census.shards->verified;
  if (!facts.watches_activity) return verified;
  const supervisor::fitness::Judge judge(census);
  std::set<ShardId> queued;
  for (const auto& [shard, owner] : census.QueuedCopies()) queued.insert(shard);
  for (const ShardId id : queued) {
    const model::ShardView shard = model::FindShard(*census.cluster, id);
    if (shard && shard.is_live && shard.database->name != datanode::kMonitorDatabaseName &&
        verified > 0 && Classify(judge, {id, shard.owners->list(), {}}, 1).is_verified) {
      --verified;
    }
  }
  return verified;
}

}  // namespace

NodeId MetaNodeIdOf(const model::Cluster& cluster, const model::Member& member) {
  for (const model::Node& node : cluster.public_state().meta_nodes->nodes) {
    if (node.tcp_address == member.raft_address || node.http_address == member.http_address) {
      return node.id;
    }
  }
  return member.node_id;
}

std::string_view Name(Severity severity) {
  return severity == Severity::kOk ? "ok" : severity == Severity::kWarning ? "warning" : "critical";
}

Severity SeverityOf(const HealthReason& reason) {
  return reason.verdict == Verdict::kFail || reason.hides_points ? Severity::kCritical
                                                                 : Severity::kWarning;
}

ClusterStatus AssessCluster(const ClusterFacts& facts) {
  const supervisor::CensusReport& census = *facts.health.census;
  ClusterStatus status;
  status.servers = ServersOf(facts.health);
  // Do not also report as silent a node that is down, or has only just returned.
  HealthFacts health = facts.health;
  for (const supervisor::DataNodeReport& node : census.nodes) {
    if (node.state == supervisor::DataNodeState::kDown ||
        node.presence.returned_at > facts.instant - kAnnouncingTime) {
      std::erase(health.silent_nodes, node.node.http_address);
    }
  }
  for (const ServerStatus& server : status.servers) {
    if (!server.is_up) std::erase(health.silent_nodes, server.http_address);
  }
  status.servers_down_for_maintenance = ExcuseServers(facts, &health);
  std::optional<HealthReason> wait;
  // A server without a leader may have old metadata.
  if (!health.leader_http.empty()) {
    status.reasons = LostShardReasons(*facts.cluster, census);
    status.notes = StatusNotes(facts, status.servers);
    wait = FindWaitingNodes(facts, status.servers, &health.silent_nodes);
  }
  for (HealthReason& reason : Assess(health).reasons) status.reasons.push_back(std::move(reason));
  if (wait) (wait->verdict == Verdict::kOk ? status.notes : status.reasons).push_back(*wait);
  for (HealthReason& reason : DataNodeReasons(facts)) status.reasons.push_back(std::move(reason));
  for (HealthReason& reason : DiskReasons(facts)) status.reasons.push_back(std::move(reason));
  for (HealthReason& reason : ClockReasons(facts)) status.reasons.push_back(std::move(reason));
  for (const HealthReason& reason : facts.refused_expiries) status.reasons.push_back(reason);
  if (std::ranges::any_of(census.nodes, &supervisor::DataNodeReport::is_unresolved))
    BlameDnsFirst(&status);
  AddUnregistered(facts, &status.reasons);
  AddCertificates(facts, &status);
  AddUnsafeQueriers(facts, &status);
  if (!health.leader_http.empty()) {
    status.reasons.append_range(GapReasons(facts));
    AddRepairs(facts, &status);
    AddPlacementReasons(facts, &status);
    AddGatewayReasons(facts, &status);
  }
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
