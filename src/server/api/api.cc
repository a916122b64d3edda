// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/api.h"

#include <algorithm>
#include <array>
#include <utility>

#include "http/dry_run.h"
#include "http/message.h"
#include "model/cluster.h"
#include "server/api/metadata/routes_restores.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "server/health/server_watch.h"

namespace almanac::server {
namespace {

/// Outside the middle layers, as recorded: no ids, no version.
http::Response Plain(int status, std::string body) {
  http::Response response;
  response.status = status;
  response.headers.Set("Content-Type", "text/plain; charset=utf-8");
  response.headers.Set("X-Content-Type-Options", "nosniff");
  response.body = http::Body(std::move(body));
  return response;
}

const Route* Find(std::string_view method, std::string_view path) {
  for (const Route& route : Routes()) {
    if (route.method == method && route.path == path) return &route;
  }
  return nullptr;
}

/// Below the floor, a server serves data nodes, membership, and what an operator needs to find and
/// remove a member that blocks the raise.
bool IsServedBelowFloor(const Route& route) {
  constexpr auto kPaths = std::to_array<std::string_view>({"/",
                                                           "/add-data",
                                                           "/announce",
                                                           "/backup-extras",
                                                           "/candidacy",
                                                           "/confirm-removal",
                                                           "/data-nodes",
                                                           "/data-ready",
                                                           "/debug/state",
                                                           "/enlist",
                                                           "/execute",
                                                           "/expect-data",
                                                           "/health",
                                                           "/join",
                                                           "/lease",
                                                           "/leave",
                                                           "/live",
                                                           "/meta-nodes",
                                                           "/metrics",
                                                           "/peers",
                                                           "/ping",
                                                           "/readdress",
                                                           "/ready",
                                                           "/remove",
                                                           "/remove-meta",
                                                           "/show-cluster",
                                                           "/show-shards",
                                                           "/status",
                                                           "/transfer-leader"});
  return std::ranges::count(kPaths, route.path) > 0;
}

Status CheckParameters(Call& call, Parameters parameters) {
  using http::DryRunSupport;
  if (parameters == Parameters::kStrict || parameters == Parameters::kWithDryRun) {
    if (Status whole = call.form().CheckWhole(); !whole) return whole;
  }
  const DryRunSupport support = parameters == Parameters::kWithDryRun ? DryRunSupport::kParameter
                                : parameters == Parameters::kBinaryBody
                                    ? DryRunSupport::kNoneBinaryBody
                                    : DryRunSupport::kNone;
  return http::CheckDryRun(call.request(), support);
}

}  // namespace

const std::vector<Route>& Routes() {
  // What people change is worth a line of every log; what nodes do all day is not.
  constexpr auto kInfo = log::Level::kInfo;
  constexpr auto kDebug = log::Level::kDebug;
  static const std::vector<Route> routes = {
      {"POST", "/execute", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::Execute,
       Parameters::kBinaryBody},
      {"GET", "/", Right::kAuthenticated, WhenClosing::k500, kDebug, routes::Snapshot},
      {"GET", "/polls", Right::kInternal, WhenClosing::k503, kDebug, routes::ReportPolls},
      {"GET", "/lease", Right::kAuthenticated, WhenClosing::kServe, kDebug, routes::Lease},
      {"GET", "/leases", Right::kAuthenticated, WhenClosing::kServe, kDebug, routes::ListLeases},
      {"GET", "/meta-nodes", Right::kAuthenticated, WhenClosing::k503, kDebug,
       routes::ListMetaNodes},
      {"GET", "/databases", Right::kAuthenticated, WhenClosing::k503, kDebug,
       routes::ListDatabases},
      {"GET", "/shard-map", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::ShardMap},
      {"GET", "/shard-map/cell", Right::kAuthenticated, WhenClosing::k503, kDebug,
       routes::ShardMapCellShards},
      {"GET", "/events", Right::kMonitor, WhenClosing::k503, kDebug, routes::GetEvents,
       Parameters::kStrict},
      {"GET", "/backup-extras", Right::kAdmin, WhenClosing::k503, kDebug, routes::GetBackupExtras},
      {"POST", "/restore", Right::kAdmin, WhenClosing::k503, kInfo, routes::RestoreBackup,
       Parameters::kBinaryBody},
      {"GET", "/restores", Right::kAdmin, WhenClosing::k503, kDebug, routes::ShowRestores,
       Parameters::kStrict},
      {"POST", "/restores", Right::kAdmin, WhenClosing::k503, kDebug, routes::ChangeRestore,
       Parameters::kBinaryBody},
      {"POST", "/backups", Right::kAdmin, WhenClosing::k503, kInfo, routes::ReportBackup,
       Parameters::kStrict},
      {"GET", "/fit-shards", Right::kAdmin, WhenClosing::k503, kDebug, routes::ShowFitShards},
      {"POST", "/merges", Right::kAdmin, WhenClosing::k503, kInfo, routes::ReportMerge,
       Parameters::kStrict},
      {"POST", "/merges/claim", Right::kAdmin, WhenClosing::k503, kDebug, routes::ClaimForMerge,
       Parameters::kStrict},
      {"GET", "/ping", Right::kNone, WhenClosing::kServe, kDebug, routes::Ping},
      {"GET", "/status", Right::kAuthenticated, WhenClosing::kServe, kDebug, routes::GetStatus},
      {"GET", "/peers", Right::kAuthenticated, WhenClosing::kServe, kDebug, routes::Peers},
      {"GET", "/show-cluster", Right::kAuthenticated, WhenClosing::kServe, kDebug,
       routes::ShowCluster},
      {"GET", "/debug/state", Right::kAuthenticated, WhenClosing::kServe, kDebug,
       routes::DebugState},
      {"POST", "/join", Right::kAddRemoveNode, WhenClosing::k503, kInfo, routes::Join},
      {"POST", "/enlist", Right::kInternal, WhenClosing::k503, kInfo, routes::Enlist},
      {"POST", "/transfer-leader", Right::kAdmin, WhenClosing::k503, kInfo, routes::TransferLeader},
      {"GET", "/candidacy", Right::kInternal, WhenClosing::k503, kDebug, routes::ReportCandidacy},
      {"POST", "/leave", Right::kAddRemoveNode, WhenClosing::k503, kInfo, routes::Leave},
      {"POST", "/remove", Right::kAddRemoveNode, WhenClosing::k503, kInfo, routes::Remove},
      {"GET", "/remove-meta", Right::kAddRemoveNodeHere, WhenClosing::k503, kInfo,
       routes::RemoveMeta},
      {"POST", "/remove-meta", Right::kAddRemoveNodeHere, WhenClosing::k503, kInfo,
       routes::RemoveMeta},
      {"POST", "/confirm-removal", Right::kInternal, WhenClosing::k503, kInfo,
       routes::ConfirmRemoval},
      {"POST", "/announce", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::Announce},
      {"POST", "/readdress", Right::kInternal, WhenClosing::k503, kInfo, routes::Readdress},
      {"GET", "/show-shards", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::ShowShards,
       Parameters::kStrict},
      {"GET", "/data-nodes", Right::kAuthenticated, WhenClosing::k503, kDebug,
       routes::ShowDataNodes},
      {"GET", "/dry-run", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::DryRun},
      {"GET", "/workload", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::ShowWorkload},
      {"GET", "/usage", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::ShowUsage},
      {"GET", "/shard-health", Right::kAuthenticated, WhenClosing::k503, kDebug,
       routes::ShowShardHealth},
      {"GET", "/data-ready", Right::kNone, WhenClosing::kServe, kDebug, routes::DataReady},
      {"GET", "/read-verdict", Right::kInternal, WhenClosing::k503, kDebug,
       routes::AwaitReadVerdict},
      {"POST", "/delete", Right::kInternal, WhenClosing::k503, kDebug, routes::RunDelete},
      {"POST", "/add-data", Right::kAddRemoveNode, WhenClosing::k503, kInfo, routes::AddData},
      {"POST", "/remove-data", Right::kAddRemoveNode, WhenClosing::k503, kInfo, routes::RemoveData},
      {"POST", "/update-data", Right::kAddRemoveNode, WhenClosing::k503, kInfo, routes::UpdateData},
      {"POST", "/copy-shard", Right::kCopyShard, WhenClosing::k503, kInfo, routes::CopyShard},
      {"POST", "/remove-shard", Right::kManageShard, WhenClosing::k503, kInfo, routes::RemoveShard},
      {"POST", "/truncate-shards", Right::kManageShard, WhenClosing::k503, kInfo,
       routes::TruncateShards},
      {"POST", "/expect-data", Right::kInternal, WhenClosing::k503, kDebug, routes::ExpectData},
      {"POST", "/move-shard", Right::kCopyShard, WhenClosing::k503, kInfo, routes::MoveShard,
       Parameters::kWithDryRun},
      {"POST", "/rebalance", Right::kRebalance, WhenClosing::k503, kInfo, routes::Rebalance,
       Parameters::kWithDryRun},
      {"POST", "/drain", Right::kRebalance, WhenClosing::k503, kInfo, routes::Drain,
       Parameters::kWithDryRun},
      {"POST", "/heal", Right::kRebalance, WhenClosing::k503, kInfo, routes::Heal,
       Parameters::kWithDryRun},
      {"POST", "/clear-full", Right::kRebalance, WhenClosing::k503, kInfo, routes::ClearFull,
       Parameters::kWithDryRun},
      {"GET", "/recompute", Right::kAdmin, WhenClosing::k503, kDebug, routes::ShowGaps,
       Parameters::kStrict},
      {"POST", "/recompute", Right::kAdmin, WhenClosing::k503, kInfo, routes::Recompute,
       Parameters::kWithDryRun},
      {"POST", "/give-up-shards", Right::kManageShard, WhenClosing::k503, kInfo,
       routes::GiveUpShards, Parameters::kWithDryRun},
      {"GET", "/placement", Right::kAuthenticated, WhenClosing::k503, kDebug,
       routes::ShowPlacement},
      {"POST", "/placement", Right::kRebalance, WhenClosing::k503, kInfo, routes::ChangePlacement,
       Parameters::kWithDryRun},
      {"POST", "/min-replicas", Right::kRebalance, WhenClosing::k503, kInfo,
       routes::ChangeMinReplicas, Parameters::kWithDryRun},
      {"POST", "/maintenance", Right::kRebalance, WhenClosing::k503, kInfo,
       routes::ChangeMaintenance, Parameters::kWithDryRun},
      {"GET", "/strays", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::ShowStrays},
      {"POST", "/strays/merge", Right::kManageShard, WhenClosing::k503, kInfo, routes::MergeStrays,
       Parameters::kWithDryRun},
      {"POST", "/strays/delete", Right::kManageShard, WhenClosing::k503, kInfo,
       routes::DeleteStrays, Parameters::kWithDryRun},
      {"POST", "/entropy/compare", Right::kManageShard, WhenClosing::k503, kInfo,
       routes::CompareReplicas, Parameters::kWithDryRun},
      {"POST", "/entropy/repair", Right::kManageShard, WhenClosing::k503, kInfo,
       routes::RepairReplicas, Parameters::kWithDryRun},
      {"POST", "/entropy/kill-repair", Right::kManageShard, WhenClosing::k503, kInfo,
       routes::KillRepair, Parameters::kWithDryRun},
      {"GET", "/jobs", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::ShowJobs,
       Parameters::kStrict},
      {"POST", "/jobs/pause", Right::kRebalance, WhenClosing::k503, kInfo, routes::PauseJob,
       Parameters::kWithDryRun},
      {"POST", "/jobs/resume", Right::kRebalance, WhenClosing::k503, kInfo, routes::ResumeJob,
       Parameters::kWithDryRun},
      {"POST", "/jobs/cancel", Right::kRebalance, WhenClosing::k503, kInfo, routes::CancelJob,
       Parameters::kWithDryRun},
      {"GET", "/copy-shard-status", Right::kAuthenticated, WhenClosing::k503, kDebug,
       routes::ShowCopies, Parameters::kStrict},
      {"POST", "/kill-copy-shard", Right::kCopyShard, WhenClosing::k503, kInfo, routes::KillCopy,
       Parameters::kWithDryRun},
      {"POST", "/node-labels", Right::kAddRemoveNode, WhenClosing::k503, kInfo,
       routes::ChangeNodeLabels, Parameters::kWithDryRun},
      {"GET", "/live", Right::kNone, WhenClosing::kServe, kDebug, routes::Live},
      {"GET", "/ready", Right::kNone, WhenClosing::k503, kDebug, routes::Ready},
      {"GET", "/health", Right::kNone, WhenClosing::kServe, kDebug, routes::GetHealth},
      {"GET", "/cluster-status", Right::kAuthenticated, WhenClosing::k503, kDebug,
       routes::ShowClusterStatus},
      {"GET", "/metrics", Right::kAuthenticated, WhenClosing::kServe, kDebug, routes::Metrics},
      {"GET", "/user", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::GetUsers},
      {"POST", "/user", Right::kAuthenticated, WhenClosing::k503, kInfo, routes::ChangeUser},
      {"GET", "/role", Right::kAuthenticated, WhenClosing::k503, kDebug, routes::GetRoles},
      {"POST", "/role", Right::kCreateUserAndRole, WhenClosing::k503, kInfo, routes::ChangeRole},
  };
  return routes;
}

Api::Api(ApiContext context) : context_(std::move(context)) {
  for (const Route& route : Routes()) {
    counters_.push_back(
        &context_.observed.requests.AddRoute(std::string(route.method), std::string(route.path)));
  }
  counters_.push_back(&context_.observed.requests.AddRoute("", "other"));
}

void Api::Handle(std::shared_ptr<http::Exchange> exchange) {
  const http::Request& request = exchange->request();
  const Route* route = Find(request.method, request.path);
  const auto at =
      route == nullptr ? Routes().size() : static_cast<std::size_t>(route - Routes().data());
  exchange = context_.observed.requests.Counted(std::move(exchange), *counters_[at]);
  if (request.method != "GET" && request.method != "POST") {
    exchange->Respond(Plain(400, "\n"));
    return;
  }
  if (route == nullptr) {
    exchange->Respond(Plain(404, "404 page not found\n"));
    return;
  }
  const MetaIndex index = context_.store.view()->cluster->index();
  const auto call = std::make_shared<Call>(context_, std::move(exchange), index);
  context_.access.auth.Admit(
      call->request(), route->right, [this, call, route](Result<Principal> who) {
        http::Loop& loop = call->exchange().loop();
        if (loop.IsCurrent()) {
          Serve(call, *route, std::move(who));
        } else {
          loop.Post([this, call, route, who = std::move(who)] { Serve(call, *route, who); });
        }
      });
}

void Api::Serve(const CallPtr& call, const Route& route, Result<Principal> principal) const {
  if (!principal) {
    ServerWatch& servers = context_.observed.health.servers;
    const bool is_untimely = context_.access.auth.HasUntimelyClusterToken(call->request());
    if (is_untimely) servers.NoteUntimelyToken();
    // Gossip spreads a refusal, so a node must not be blamed for this server's clock.
    const bool is_callers_fault = !is_untimely || servers.IsOwnClockCleared();
    if (is_callers_fault &&
        (route.handle == routes::Announce || route.handle == routes::Snapshot)) {
      routes::NoteRefusedNode(call, principal.error());
    }
    call->Fail(principal.error());
    return;
  }
  call->Admit(std::move(*principal), route.log_level);
  if (closing_.load(std::memory_order_relaxed) && route.when_closing != WhenClosing::kServe) {
    call->Fail(route.when_closing == WhenClosing::k503 ? 503 : 500, "server closed");
    return;
  }
  // A caller may say whom it means: the address that it remembers may have changed hands.
  const auto meant = call->request().headers.Get("Almanac-Group");
  if (meant && !meant->empty() && !call->IsOfGroup(*meant)) {
    call->Fail(503,
               "not for this server: it is not a member of the cluster that the request names");
    return;
  }
  if (const Status checked = CheckParameters(*call, route.parameters); !checked) {
    call->Fail(checked.error());
    return;
  }
  if (const Status open = context_.store.CheckFloor(); !open && !IsServedBelowFloor(route)) {
    return routes::FailJobRequest(call, open.error());
  }
  route.handle(call);
}

}  // namespace almanac::server
