// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /cluster-status.
#include <algorithm>
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "base/go/go_time.h"
#include "base/os/await.h"
#include "model/backups/restores.h"
#include "model/jobs/shard_jobs.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/jobs_json.h"
#include "server/api/shards/workload_json.h"
#include "server/health/advice_json.h"
#include "server/health/outage.h"
#include "server/health/shard_reasons.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/census.h"
#include "supervisor/fitness/judge.h"
#include "supervisor/jobs/driver/job_advance.h"
#include "supervisor/jobs/driver/job_driver.h"
#include "supervisor/ledger/shard_ledger.h"
#include "supervisor/orders/job_starter.h"
#include "supervisor/placement/capacity.h"
#include "supervisor/verify/verifier.h"

namespace almanac::server::routes {
namespace {

/// The leader records a loss about a second after it has seen the evidence.
constexpr std::chrono::seconds kLossPatience{2};
/// An ordinary election is no loss of the quorum.
constexpr std::chrono::seconds kStatusElectionPatience{3};
constexpr std::chrono::milliseconds kStatusElectionPoll{50};

void AddAnnounced(const ClusterFacts& facts, const std::string& address, boost::json::object* out) {
  const auto heard = facts.announced.find(address);
  if (heard == facts.announced.end()) return;
  (*out)["version"] = heard->second.version;
  if (heard->second.is_tie_breaker) (*out)["tie-breaker"] = true;
  if (const auto expiry = heard->second.certificate_expiry) {
    (*out)["certificate_expires"] = FormatGoTime(*expiry);
  }
}

boost::json::array StatusServersJson(const ClusterFacts& facts, const ClusterStatus& status) {
  boost::json::array out;
  for (const ServerStatus& server : status.servers) {
    const char* role = server.is_voter ? "follower" : "learner";
    boost::json::object one{{"http_address", server.http_address},
                            {"tcp_address", server.tcp_address},
                            {"role", server.is_leader ? "leader" : role},
                            {"state", server.is_up ? "up" : "down"}};
    AddAnnounced(facts, server.tcp_address, &one);
    out.push_back(std::move(one));
  }
  return out;
}

boost::json::array StatusNodesJson(const ClusterFacts& facts) {
  const supervisor::fitness::Judge judge(
      supervisor::fitness::Evidence{*facts.health.census, *facts.cluster, facts.now});
  boost::json::array out;
  for (const supervisor::DataNodeReport& node : facts.health.census->nodes) {
    boost::json::object one{{"id", node.node.id.value()},
                            {"tcp_address", node.node.tcp_address},
                            {"http_address", node.node.http_address},
                            {"state", std::string(node.state_name())},
                            {"shards", node.shard_count},
                            {"bytes", node.bytes()}};
    const supervisor::fitness::Conditions conditions = judge.OfNode(node.node.id);
    one["conditions"] = boost::json::value_from(NamesOf(conditions));
    if (const auto bar = FindBarringCondition(conditions, supervisor::fitness::Purpose::kClients)) {
      one["unfit_for_clients"] = std::string(Name(*bar));
    }
    if (const auto bar =
            FindBarringCondition(conditions, supervisor::fitness::Purpose::kDestination)) {
      one["unfit-for-shards"] = std::string(Name(*bar));
    }
    if (node.gateway_start) one["gateway"] = true;
    if (node.is_refused) one["problem"] = "its cluster token is missing or refused";
    if (!node.problem.empty()) one["problem"] = node.problem;
    if (const auto capacity = supervisor::placement::CapacityOf(*facts.cluster, node.node.id)) {
      one["capacity"] = *capacity;
    }
    AddAnnounced(facts, node.node.tcp_address, &one);
    if (const auto expiry = node.certificate_expiry) {
      one["certificate_expires"] = FormatGoTime(*expiry);
    }
    AddNodeObservations(facts, node, &one);
    out.push_back(std::move(one));
  }
  return out;
}

boost::json::object StatusShardsJson(const supervisor::CensusReport& census,
                                     const ClusterStatus& status) {
  const supervisor::ShardTally& tally = *census.shards;
  return {{"total", tally.total},
          {"healthy", tally.total - tally.under_replicated - tally.unavailable - tally.ownerless},
          {"healthy-but-lost", CountHealthyButLost(census)},
          {"under_replicated", tally.under_replicated},
          {"unavailable", tally.unavailable},
          {"ownerless", tally.ownerless},
          {"replicated", tally.replicated},
          {"verified", status.verified},
          {"incomplete", tally.incomplete},
          {"conflicting", tally.conflicting},
          {"verified_percent", status.verified_percent}};
}

boost::json::array StatusJobsJson(const model::Cluster& cluster,
                                  const supervisor::JobDriver& driver) {
  boost::json::array out;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (model::HasEnded(job->state)) continue;
    const supervisor::JobTransfers transfers = driver.Transfers(job->id);
    const supervisor::JobAdvance advance = supervisor::AdvanceOf(*job, transfers);
    const boost::json::object whole = JobJson(*job, {}, transfers, /*is_blocked=*/true, WallTime());
    out.push_back(boost::json::object{{"id", job->id.value()},
                                      {"name", job->description},
                                      {"state", std::string(model::Name(job->state))},
                                      {"shards_done", job->progress().finished},
                                      {"shards-failed", job->progress().failed},
                                      {"shards-cancelled", job->progress().cancelled},
                                      {"shards_running", advance.running},
                                      {"percent", advance.percent},
                                      {"wait", whole.at("wait")},
                                      {"shards_total", job->tasks.size()}});
  }
  return out;
}

boost::json::array StatusRestoresJson(const ClusterFacts& facts) {
  boost::json::array out;
  for (const model::OpenRestore& restore : model::RestoresOf(*facts.cluster).open) {
    boost::json::array databases;
    for (const auto& database : restore.plan->databases) databases.emplace_back(database.name);
    out.push_back(
        boost::json::object{{"id", restore.id},
                            {"backup", restore.backup},
                            {"databases", std::move(databases)},
                            {"is_idle", facts.now.unix_nanos >= restore.held_until_wall}});
  }
  return out;
}

boost::json::object BacklogJson(const supervisor::VerificationBacklog& backlog) {
  using std::chrono::seconds;
  boost::json::object out{
      {"shards", backlog.shards},
      {"bytes", backlog.bytes},
      {"longest_wait_seconds", std::chrono::floor<seconds>(backlog.longest_wait).count()},
      {"shards_at_rest", backlog.at_rest},
      {"verified_at_rest", backlog.verified_at_rest},
      {"verified_at_rest_percent", backlog.verified_percent()},
      {"busy_shards", backlog.busy}};
  if (backlog.time_left) out["seconds"] = std::chrono::ceil<seconds>(*backlog.time_left).count();
  return out;
}

/// Adds the rate of all databases but `_internal`. A point counts once, whatever its replicas.
void AddPointRate(const supervisor::CensusReport& census, boost::json::object* out) {
  const auto rates = supervisor::RatesOfDatabases(census);
  if (!rates) return;
  double total = 0;
  for (const auto& [database, rate] : *rates) {
    if (database != datanode::kMonitorDatabaseName) total += rate;
  }
  (*out)["points-per-second"] = total;
}

void ReplyStatus(const CallPtr& call, const ClusterFacts& facts) {
  const ClusterStatus status = AssessCluster(facts);
  boost::json::object out{
      {"verdict", std::string(Name(status.verdict))},
      {"reasons", StatusReasonsJson(status.reasons)},
      {"causes", CausesJson(ExplainOutage(GroupByCause(status.reasons, *facts.health.census),
                                          *facts.health.census, status.servers))},
      {"notes", NotesJson(status.notes)},
      {"reported_by", facts.health.self_http},
      {"servers", StatusServersJson(facts, status)},
      {"data_nodes", StatusNodesJson(facts)},
      {"disks", DisksJson(facts)},
      {"shards", StatusShardsJson(*facts.health.census, status)},
      {"verification", call->context().data.verifier.is_enabled() ? "on" : "off"},
      {"jobs", StatusJobsJson(*facts.cluster, call->context().jobs.starter.driver())},
      {"survives", boost::json::object{{"servers", status.spare_servers},
                                       {"data_nodes", status.spare_data_nodes}}},
      {"open_restores", StatusRestoresJson(facts)}};
  if (const auto backlog = call->context().data.verifier.backlog()) {
    out["verification_backlog"] = BacklogJson(*backlog);
  }
  if (facts.watches_activity) AddPointRate(*facts.health.census, &out);
  out["statistics"] = facts.watches_activity ? "on" : "off";
  out["unchecked"] = facts.watches_activity
                         ? boost::json::array()
                         : boost::json::array{"failed writes", "hinted handoff", "clocks"};
  if (const std::int64_t backup =
          model::RestoresOf(*facts.cluster)
              .LastCompleteBackupAt(facts.now.unix_nanos, call->context().store.ClusterTimeNow())) {
    const std::int64_t age = std::max<std::int64_t>(facts.now.unix_nanos - backup, 0);
    out["last_backup"] = boost::json::object{{"finished_at", FormatGoTime(WallTime{backup})},
                                             {"age_seconds", age / 1'000'000'000}};
  }
  call->Json(boost::json::serialize(out));
}

/// Where a server that is cut off from its leader sends the caller. Empty: nowhere.
std::string LeaderElsewhere(const HealthFacts& facts) {
  for (const MemberFact& member : facts.members) {
    if (!member.leader.empty() && member.leader == member.raft_address) return member.http_address;
  }
  return "";
}

void AnswerStatus(const CallPtr& call, bool asks_nodes, bool is_repeated = false) {
  const ApiContext& context = call->context();
  const auto leader = [&] { return context.member.LeaderAddress().http; };
  const auto is_led = [&] { return !leader().empty(); };
  // A leader that has just lost its quorum steps down during the barrier.
  if (leader() == context.member.options().http_address) {
    if (!store::AwaitBarrier(context.store, context.clock)) {
      static_cast<void>(PollUntil(
          context.clock, context.clock.Now() + kStatusElectionPatience, kStatusElectionPoll,
          [&] { return leader() != context.member.options().http_address; }));
    }
  }
  ClusterFacts facts = GatherCluster(context.observed.health);
  if (!is_led()) {
    AskMembers(context.observed.health, &facts.health);
    if (const std::string elsewhere = LeaderElsewhere(facts.health); !elsewhere.empty()) {
      return call->RedirectTo(elsewhere, call->request().target);
    }
    const auto others_up = static_cast<std::size_t>(std::ranges::count_if(
        facts.health.members, [](const MemberFact& member) { return member.is_up == true; }));
    const bool may_elect = 2 * (others_up + 1) > facts.health.members.size() + 1;
    if (!may_elect || !PollUntil(context.clock, context.clock.Now() + kStatusElectionPatience,
                                 kStatusElectionPoll, is_led)) {
      return ReplyStatus(call, facts);
    }
  }
  if (leader() != facts.health.self_http) return call->RedirectToLeader();
  if (asks_nodes) {
    const auto report = context.data.census.RefreshForStatus();
    if (!report) return call->Fail(report.error());
    // The status names a loss only once it is recorded, so that its advice can be followed.
    static_cast<void>(
        PollUntil(context.clock, context.clock.Now() + kLossPatience, kStatusElectionPoll, [&] {
          return supervisor::UnrecordedLosses(*context.store.view()->cluster,
                                              *context.data.census.report())
              .empty();
        }));
  }
  facts = GatherCluster(context.observed.health);
  // The leadership may have moved while the data nodes were asked.
  const auto& raft = facts.health.raft;
  if (!is_repeated && raft && raft->leadership.role != consensus::Role::kLeader) {
    return AnswerStatus(call, asks_nodes, /*is_repeated=*/true);
  }
  ReplyStatus(call, facts);
}

}  // namespace

void ShowClusterStatus(const CallPtr& call) {
  const std::string refresh = call->Parameter("refresh");
  if (!refresh.empty() && refresh != "true" && refresh != "false") {
    return call->Fail(400, "'refresh' must be true or false");
  }
  const HealthFacts facts = GatherHealth(call->context().observed.health);
  if (const auto reason = WhyNotReady(facts); reason && !facts.raft) {
    return call->Fail(503, reason->text);
  }
  OnDataWorker(call, [call, asks_nodes = refresh != "false"] { AnswerStatus(call, asks_nodes); });
}

}  // namespace almanac::server::routes
