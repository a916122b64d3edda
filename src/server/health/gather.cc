// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/gather.h"

#include <utility>

#include "datanode/fan_out.h"
#include "model/backups/restores.h"
#include "model/events/event.h"
#include "server/announcements/secret_marks.h"
#include "server/health/server_watch.h"
#include "server/membership/cluster_members.h"
#include "supervisor/census/census.h"

namespace almanac::server {
namespace {

/// For all members together. It covers the handshakes and two requests at 340 ms. It must stay
/// below the 2 s in which another server reads /health.
constexpr std::chrono::milliseconds kAskTimeout{1500};

std::vector<std::string> SilentNodes(const HealthSources& sources, const model::Cluster& cluster) {
  std::vector<std::string> silent;
  const auto look = [&](const std::vector<model::Node>& nodes) {
    for (const model::Node& node : nodes) {
      if (node.tcp_address == sources.member.options().raft_address) continue;
      if (sources.announcements.IsSilent(node.tcp_address)) silent.push_back(node.http_address);
    }
  };
  look(MetaNodesOf(cluster));
  look(cluster.public_state().data_nodes->nodes);
  return silent;
}

/// By the wall clock, because cluster time stands still on a follower while no entry arrives.
std::vector<IdleRestore> IdleRestores(const model::Cluster& cluster, WallTime now) {
  std::vector<IdleRestore> idle;
  for (const model::OpenRestore& restore : model::RestoresOf(cluster).open) {
    if (now.unix_nanos < restore.held_until_wall) continue;
    idle.push_back({restore.id, model::EventText(restore.backup), {}});
    for (const model::RestoredDatabase& database : restore.plan->databases) {
      idle.back().databases.push_back(model::EventText(database.name));
    }
  }
  return idle;
}

void GatherSecretUse(const HealthSources& sources, const model::Cluster& cluster,
                     HealthFacts* facts) {
  const std::vector<Announcement> live = sources.announcements.All();
  const model::PublicState& state = cluster.public_state();
  for (const auto* nodes : {&state.meta_nodes->nodes, &state.data_nodes->nodes}) {
    for (const model::Node& node : *nodes) {
      const SecretUse use = SecretUseOf(node.tcp_address, live);
      if (use == SecretUse::kPrevious) facts->nodes_on_previous_secret.push_back(node.http_address);
      const supervisor::DataNodeReport* report = facts->census->Find(node.id);
      if (use == SecretUse::kRefused || (report != nullptr && report->is_refused)) {
        facts->refused_nodes.push_back(node.http_address);
        std::erase(facts->silent_nodes, node.http_address);
      }
    }
  }
}

}  // namespace

HealthFacts GatherHealth(const HealthSources& sources) {
  const auto view = sources.store.view();
  HealthFacts facts;
  facts.has_started = sources.member.has_started();
  const NodeIdentity identity = sources.member.identity();
  facts.state = identity.state;
  facts.readability = sources.member.readability();
  facts.standing = sources.member.standing();
  facts.self_http = sources.member.options().http_address;
  facts.self_raft = sources.member.options().raft_address;
  facts.join_problem = sources.member.join_problem();
  facts.leader_http = sources.member.LeaderAddress().http;
  if (const auto consensus = sources.store.consensus()) {
    consensus::MemberStatus status = consensus->status();
    // The member learns that the leader is gone before the replica publishes it. A leader without
    // an address would hide a lost quorum, so the leader counts only if both know one.
    status.leadership = sources.member.leadership();
    if (status.leadership.leader != RaftId()) status.leadership = consensus->leadership();
    facts.raft = std::move(status);
  }
  const consensus::Configuration configuration = sources.member.configuration();
  for (const model::Member& member : MembersOf(*view->cluster)) {
    if (facts.raft && member.raft_id == facts.raft->self) continue;
    facts.members.push_back({member.raft_id,
                             member.http_address,
                             configuration.HasVoter(member.raft_id),
                             {},
                             false,
                             false,
                             member.raft_address});
  }
  facts.is_snapshot_failing = sources.consensus.is_snapshot_failing.value() != 0;
  facts.is_loop_stalled = sources.consensus.IsLoopStalled(sources.clock.Now());
  facts.is_directory_gone = sources.is_directory_gone();
  facts.clock_lead = sources.servers.own_clock_lead();
  facts.slow_disks = sources.servers.slow_disks();
  facts.upgrade_blockers = sources.upgrade_blockers();
  if (!facts.upgrade_blockers.empty() && sources.store.is_below_floor())
    facts.upgrade_blockers += "; continuous queries and jobs are paused";
  facts.silent_nodes = SilentNodes(sources, *view->cluster);
  facts.census = sources.census.report();
  GatherSecretUse(sources, *view->cluster, &facts);
  facts.idle_restores = IdleRestores(*view->cluster, sources.clock.WallNow());
  return facts;
}

ClusterFacts GatherCluster(const HealthSources& sources) {
  ClusterFacts facts{GatherHealth(sources), sources.store.view()->cluster, sources.clock.WallNow()};
  for (Announcement& heard : sources.announcements.All()) {
    const std::string address = heard.tcp_address;
    facts.announced.emplace(address, std::move(heard));
  }
  facts.announced[facts.health.self_raft] = sources.own_announcement();
  facts.capacity_percent = sources.capacity_percent;
  if (sources.querier_silence) facts.querier_silence = sources.querier_silence();
  if (sources.unsafe_queriers) facts.unsafe_queriers = sources.unsafe_queriers();
  if (sources.deletes) facts.deletes = sources.deletes();
  if (sources.delayed_deletions) facts.delayed_deletions = sources.delayed_deletions();
  if (sources.slow_merges) facts.slow_merges = sources.slow_merges();
  if (sources.refused_expiries) facts.refused_expiries = sources.refused_expiries();
  facts.instant = sources.clock.Now();
  facts.verifies = sources.verifies;
  facts.expects_gateways = sources.expects_gateways;
  facts.watches_activity = sources.census.watches_activity();
  return facts;
}

void AskMembers(const HealthSources& sources, HealthFacts* facts) {
  const Deadline deadline = sources.clock.Now() + kAskTimeout;
  datanode::CallInParallel(facts->members.size(), facts->members.size(), [&](std::size_t i) {
    MemberFact& member = facts->members[i];
    const auto answer = sources.peers.Ping(member.http_address, deadline);
    // Who refuses, for a secret or a clock that differ, is up all the same.
    member.is_up = answer || answer.error().code == ErrorCode::kRejected;
    if (!answer) return;
    const auto status = sources.peers.GetStatus(member.http_address, deadline);
    if (!status) return;
    member.is_elsewhere = status->group != GroupId{} && status->group != sources.member.group();
    if (status->group == sources.member.group()) member.leader = status->leader;
    member.is_empty = status->group == GroupId{};
    if (member.is_empty) member.is_up = false;
  });
}

}  // namespace almanac::server
