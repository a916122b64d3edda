// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/health.h"

#include <algorithm>
#include <utility>

#include "base/go/go_duration.h"
#include "base/text/lists.h"
#include "server/health/advice_json.h"
#include "server/health/losses.h"
#include "server/health/shard_reasons.h"

namespace almanac::server {
namespace {

/// A peer that lacks more is behind; what is in flight is far less.
constexpr std::uint64_t kLagMax = 10'000;

std::string Count(std::uint64_t value) { return std::to_string(value); }

std::uint64_t Lag(LogIndex ahead, LogIndex behind) {
  return ahead.value() - std::min(ahead.value(), behind.value());
}

std::string NameOf(const HealthFacts& facts, RaftId id) {
  for (const MemberFact& member : facts.members) {
    if (member.id == id && !member.http_address.empty()) return member.http_address;
  }
  return "member " + Count(id.value());
}

HealthReason PeerDown(const HealthFacts& facts, RaftId id) {
  HealthReason reason{
      Verdict::kDegraded, "peer-down", NameOf(facts, id) + " is not responding",
      "start it, or check its Raft port; only if it is lost permanently, remove it"};
  const auto member = std::ranges::find(facts.members, id, &MemberFact::id);
  if (member != facts.members.end() && !member->raft_address.empty()) {
    reason.server = member->http_address;
    reason.dangerous = {ServerRemoval(member->http_address, member->raft_address)};
    // The leader does not know for how long a member has been down.
    reason.dangerous.back().is_premature = true;
  }
  return reason;
}

/// "no leader; up: a:8091; down: b:8091, c:8091".
std::string DescribeVoters(const HealthFacts& facts) {
  std::vector<std::string> up = {facts.self_http};
  std::vector<std::string> down;
  std::vector<std::string> unknown;
  for (const MemberFact& member : facts.members) {
    if (!member.is_voter) continue;
    auto& list = !member.is_up ? unknown : (*member.is_up ? up : down);
    list.push_back(NameOf(facts, member.id) + (member.is_empty ? " (empty meta directory)" : ""));
  }
  std::string out = "up: " + FormatList(up);
  if (!down.empty()) out += "; down: " + FormatList(down);
  if (!unknown.empty()) out += "; not checked: " + FormatList(unknown);
  return out;
}

/// The others went on without this server: by `recover`, or in a cluster founded anew.
HealthReason LeftBehind(const HealthFacts& facts, const std::string& other) {
  return {Verdict::kFail,
          "left-behind",
          "no leader is known; " + other + ", listed here as a member, belongs to another cluster",
          "inspect that server. If it has the metadata, it was recovered without this server: stop "
          "this server, empty its meta directory, start it, and add it there. If it is empty, this "
          "server may have the only copy: stop both servers and run influxd-meta recover here",
          {"influxd-ctl -bind " + ShellWord(other) + " show",
           "influxd-ctl -bind " + ShellWord(other) + " add-meta " + ShellWord(facts.self_http)}};
}

HealthReason NoLeader(const HealthFacts& facts) {
  const auto elsewhere = std::ranges::find_if(facts.members, &MemberFact::is_elsewhere);
  if (elsewhere != facts.members.end()) return LeftBehind(facts, elsewhere->http_address);
  std::size_t voters = 1;
  std::size_t up = 1;
  for (const MemberFact& member : facts.members) {
    if (!member.is_voter) continue;
    ++voters;
    if (member.is_up.value_or(false)) ++up;
  }
  const std::string advice =
      up > voters / 2
          ? "wait for the election; if it fails, check that the servers reach each other's Raft "
            "port, compare their internal-shared-secret, raft-shared-secret and https settings, "
            "and search their logs for \"raft peer\""
          : "at least " + Count(voters / 2 + 1) + " of " + Count(voters) +
                " voters must run and reach each other's Raft port. If the cluster now runs on "
                "other "
                "servers, run influxd-ctl add-meta for this server there; only if a majority is "
                "lost "
                "permanently, run influxd-meta recover";
  return {Verdict::kFail, "no-leader", "no leader is known; " + DescribeVoters(facts), advice};
}

HealthReason NoCluster(const HealthFacts& facts) {
  const std::string& self = facts.self_http;
  const std::string why = facts.join_problem.empty() ? "" : ": " + facts.join_problem;
  if (facts.standing == Standing::kCalled) {
    return {Verdict::kDegraded, "no-cluster",
            "this server belongs to no cluster, and an existing one is expected to admit it" + why,
            "wait; if it stays so, influxd-ctl -bind <a member> add-meta " + self +
                " reports why. Its addresses, secrets and TLS settings must match the cluster's"};
  }
  return {Verdict::kDegraded, "no-cluster", "this server belongs to no cluster" + why,
          "to add it to a cluster: influxd-ctl -bind <a member> add-meta " + self +
              "; only to found a new cluster: influxd-ctl -bind " + self + " add-meta " + self};
}

HealthReason DirectoryGone(const HealthFacts& facts) {
  HealthReason reason{
      Verdict::kFail, "directory-gone",
      "the meta directory was deleted or replaced: this server's writes will be lost when it stops",
      "it is the only server, so keep it running and back up the metadata now"};
  if (facts.members.empty()) return reason;
  const std::string& other = facts.members.front().http_address;
  reason.advice = "stop this server and remove it; then start it, and add it again";
  reason.dangerous = {
      ServerRemoval(facts.self_http, facts.self_raft, other),
      {"influxd-ctl -bind " + ShellWord(other) + " add-meta " + ShellWord(facts.self_http),
       "follows the removal, and adds the server as a new member"}};
  return reason;
}

void AddPeers(const HealthFacts& facts, std::vector<HealthReason>* out) {
  const consensus::MemberStatus& raft = *facts.raft;
  for (const consensus::PeerProgress& peer : raft.peers) {
    if (peer.id == raft.self) continue;
    const std::string name = NameOf(facts, peer.id);
    const std::uint64_t lag = Lag(raft.last_index, peer.matched);
    // A server that is being re-admitted has two ids. It is reported once, under the newer one.
    const auto is_twin = [&](const consensus::PeerProgress& other) {
      return other.id != peer.id && NameOf(facts, other.id) == name;
    };
    const auto twin = std::ranges::find_if(raft.peers, is_twin);
    if (twin != raft.peers.end() && twin->id > peer.id) continue;
    if (!peer.is_active && twin != raft.peers.end()) {
      out->push_back({Verdict::kDegraded, "peer-down",
                      name + " is being re-admitted and is not responding",
                      "check its free disk space and its Raft port; other re-admissions wait until "
                      "it finishes or is stopped"});
    } else if (!peer.is_active) {
      out->push_back(PeerDown(facts, peer.id));
    } else if (peer.is_learner) {
      out->push_back({Verdict::kDegraded,
                      "learner",
                      name + " is catching up, " + Count(lag) + " entries behind",
                      "wait; if this persists, add it again",
                      {"influxd-ctl add-meta " + ShellWord(name)}});
    } else if (peer.needs_snapshot || lag > kLagMax) {
      out->push_back({Verdict::kDegraded, "peer-behind",
                      name + " is " + Count(lag) + " entries behind" +
                          (peer.needs_snapshot ? " and needs a snapshot" : ""),
                      "check its log, its disk and the network"});
    }
  }
}

HealthReason ClockAhead(const HealthFacts& facts, Duration lead) {
  return {Verdict::kDegraded, "clock-ahead",
          "the clock of server " + facts.self_http + " is " +
              FormatGoDuration(std::chrono::round<std::chrono::seconds>(lead)) +
              " ahead of the data nodes, so it refuses their tokens as expired",
          "synchronize the clocks, for example with NTP; the server resumes automatically"};
}

void AddSlowDisks(const HealthFacts& facts, std::vector<HealthReason>* out) {
  for (const auto& [server, write] : facts.slow_disks) {
    out->push_back({Verdict::kDegraded, "disk-slow",
                    "the disk of server " + server + " is slow: a write to its Raft log takes " +
                        FormatGoDuration(std::chrono::round<std::chrono::milliseconds>(write)),
                    "check the disk of its [meta] dir, and what else uses that disk"});
    if (server != facts.self_http) continue;
    out->back().advice += "; until then, let another server lead";
    out->back().commands = {"influxd-ctl transfer-leader"};
  }
}

void AddOwn(const HealthFacts& facts, std::vector<HealthReason>* out) {
  if (facts.raft && Lag(facts.raft->commit, facts.raft->applied) > kLagMax) {
    out->push_back({Verdict::kDegraded, "apply-behind",
                    Count(Lag(facts.raft->commit, facts.raft->applied)) +
                        " committed entries are not applied here yet",
                    "wait; if this persists, give this server more CPU"});
  }
  if (facts.is_snapshot_failing) {
    out->push_back({Verdict::kDegraded, "snapshot-failing",
                    "the last snapshot could not be written, so the Raft log keeps growing",
                    "check the log for the snapshot error, and free disk space"});
  }
  if (!facts.upgrade_blockers.empty()) {
    out->push_back({Verdict::kDegraded, "upgrade-pending",
                    "new features are off: " + facts.upgrade_blockers,
                    "run the new version of influxd-meta on every member, or remove the member"});
  }
  if (!facts.nodes_on_previous_secret.empty()) {
    out->push_back({Verdict::kDegraded, "previous-secret",
                    "a secret of previous-shared-secrets is still used by " +
                        FormatList(facts.nodes_on_previous_secret),
                    "restart these nodes with the new secret before you remove the old one"});
  }
  if (!facts.refused_nodes.empty()) {
    out->push_back({Verdict::kDegraded, "token-refused",
                    "these nodes run, but their cluster token is missing or refused: " +
                        FormatList(facts.refused_nodes),
                    "give these nodes the servers' internal-shared-secret (on a data node: "
                    "meta-auth-enabled and meta-internal-shared-secret), and check their clocks"});
  }
  if (!facts.silent_nodes.empty()) {
    out->push_back(
        {Verdict::kDegraded, "silent-nodes",
         "these nodes have stopped announcing themselves to the meta servers: " +
             FormatList(facts.silent_nodes),
         "start those that are down, and check that the others reach this server's HTTP port; "
         "if a meta server's host has just gone down, see "
         "docs/troubleshooting.md#data-nodes-hang-after-a-meta-servers-machine-vanished"});
  }
}

}  // namespace

std::string_view Name(Verdict verdict) {
  switch (verdict) {
    case Verdict::kOk:
      return "ok";
    case Verdict::kDegraded:
      return "degraded";
    case Verdict::kFail:
      return "fail";
  }
  return "";
}

std::vector<std::string> HealthReason::AllCommands() const {
  std::vector<std::string> all = commands;
  for (const DangerousCommand& each : dangerous) all.push_back(each.command);
  return all;
}

std::optional<HealthReason> WhyNotReady(const HealthFacts& facts) {
  if (!facts.has_started) {
    return HealthReason{Verdict::kDegraded, "starting", "the server is starting", "wait"};
  }
  if (facts.state == NodeState::kNew || facts.state == NodeState::kRemoved) {
    return NoCluster(facts);
  }
  if (facts.standing == Standing::kSuperseded) {
    return HealthReason{Verdict::kFail, "superseded", "the cluster refuses this server",
                        std::string(kSupersededText)};
  }
  if (facts.is_directory_gone) return DirectoryGone(facts);
  if (facts.raft && facts.raft->is_disk_full) {
    return HealthReason{Verdict::kFail, "disk-full",
                        "the disk is full: this server is read-only until space is freed",
                        "free space on the volume of [meta] dir; the server resumes automatically"};
  }
  if (facts.raft && facts.raft->lacks_room_for_snapshot) {
    return HealthReason{
        Verdict::kFail, "disk-full",
        "the disk is full: this server cannot store the snapshot that it needs to catch up",
        "free space on the volume of [meta] dir; the server resumes automatically"};
  }
  if (facts.raft && facts.raft->is_disk_stalled) {
    return HealthReason{Verdict::kFail, "disk-stalled",
                        "the disk hangs: writes to the Raft log do not complete",
                        "repair the disk of [meta] dir; the server resumes automatically"};
  }
  if (facts.is_loop_stalled) {
    return HealthReason{
        Verdict::kFail, "raft-stalled", "the Raft loop has stopped making progress",
        "check this host's CPU, memory and disk; restart the server if it persists"};
  }
  if (facts.state == NodeState::kJoining || facts.standing == Standing::kCatchingUp) {
    return HealthReason{Verdict::kDegraded, "joining", "this server is joining a cluster",
                        "wait; if this persists, run influxd-ctl add-meta " + facts.self_http +
                            " against another server"};
  }
  if (!facts.raft || facts.raft->leadership.leader == RaftId()) return NoLeader(facts);
  const consensus::Leadership& leadership = facts.raft->leadership;
  if (leadership.role == consensus::Role::kLeader && !leadership.is_serving) {
    return HealthReason{Verdict::kDegraded, "leader-starting",
                        "this server is the leader but has not yet committed an entry in its term",
                        "wait"};
  }
  if (facts.leader_http.empty()) {
    return HealthReason{Verdict::kDegraded, "leader-unnamed",
                        "the leader's address is not known yet", "wait"};
  }
  if (facts.readability != Member::Readability::kFresh) {
    return HealthReason{Verdict::kDegraded, "catching-up",
                        "this server has not yet applied all entries committed before it started",
                        "wait"};
  }
  if (facts.clock_lead) return ClockAhead(facts, *facts.clock_lead);
  return std::nullopt;
}

Health Assess(const HealthFacts& facts) {
  Health health;
  if (auto reason = WhyNotReady(facts)) health.reasons.push_back(*std::move(reason));
  if (facts.raft) AddPeers(facts, &health.reasons);
  AddOwn(facts, &health.reasons);
  AddSlowDisks(facts, &health.reasons);
  // Old metadata would make live shards look like stray copies.
  const bool is_current = facts.raft && facts.raft->leadership.leader != RaftId() &&
                          facts.readability == Member::Readability::kFresh;
  if (facts.census && facts.census->is_current && is_current) {
    for (HealthReason& reason : ShardReasons(*facts.census)) {
      health.reasons.push_back(std::move(reason));
    }
  }
  for (const IdleRestore& restore : facts.idle_restores) {
    health.reasons.push_back(IdleRestoreReason(restore));
  }
  for (const HealthReason& reason : health.reasons) {
    health.verdict = std::max(health.verdict, reason.verdict);
  }
  return health;
}

std::string HealthJson(const HealthFacts& facts, bool with_reasons) {
  const Health health = Assess(facts);
  boost::json::object out{{"verdict", std::string(Name(health.verdict))},
                          {"ready", !WhyNotReady(facts)}};
  if (with_reasons) out["reasons"] = HealthReasonsJson(health.reasons);
  return boost::json::serialize(out);
}

}  // namespace almanac::server
