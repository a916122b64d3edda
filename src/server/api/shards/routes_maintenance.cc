// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// POST /maintenance: one step of server/maintenance/maintenance_step.h.
#include <chrono>
#include <optional>
#include <string>

#include <boost/json.hpp>

#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "base/numbers.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "server/maintenance/maintenance_step.h"
#include "server/membership/cluster_members.h"

namespace almanac::server::routes {
namespace {

constexpr Duration kMarkLifetimeByDefault = std::chrono::hours(1);
/// Maintenance lasts at most a week, because by default a data node then discards queued points.
constexpr Duration kMarkLifetimeMax = std::chrono::hours(7 * 24);

boost::json::array ObstaclesJson(const StopObstacles& obstacles) {
  boost::json::array out;
  for (const StopObstacle& obstacle : obstacles) {
    out.push_back(boost::json::object{{"code", std::string(Name(obstacle.kind))},
                                      {"text", obstacle.text},
                                      {"needs-force", obstacle.is_outage()},
                                      {"permanent", obstacle.is_permanent}});
  }
  return out;
}

void AnswerMaintenance(const CallPtr& call, const MaintenanceRequest& request) {
  const ApiContext& context = call->context();
  const auto outcome =
      RunMaintenanceStep({context.store, context.data.census, context.observed.health,
                          context.data.renew_marker, context.data.leases},
                         request);
  if (!outcome) return FailJobRequest(call, outcome.error());
  boost::json::object out{{"id", request.node.value()},
                          {"type", request.is_server ? "meta" : "data"},
                          {"address", request.address},
                          {"dry-run", request.is_dry_run},
                          {"obstacles", ObstaclesJson(outcome->obstacles)},
                          {"outages", ObstaclesJson(outcome->outages)}};
  if (const std::optional<WallTime> until = outcome->until) out["until"] = FormatGoTime(*until);
  if (outcome->removable_queues > 0) out["removable-queues"] = outcome->removable_queues;
  for (const std::string& text : outcome->warnings) {
    if (!out.contains("warnings")) out["warnings"] = boost::json::array();
    out["warnings"].as_array().push_back(boost::json::object{{"text", text}});
  }
  call->Json(boost::json::serialize(out));
}

/// Finds a data node by its TCP address, a meta server by its HTTP address, or either by its id.
bool FindMaintainedNode(const model::Cluster& cluster, const std::string& name,
                        MaintenanceRequest* request) {
  const NodeId id(ParseUnsigned(name).value_or(0));
  for (const bool is_server : {false, true}) {
    for (const model::Node& node :
         is_server ? MetaNodesOf(cluster) : cluster.public_state().data_nodes->nodes) {
      const std::string& address = is_server ? node.http_address : node.tcp_address;
      if (name.empty() || (node.id != id && address != name)) continue;
      request->node = node.id;
      request->address = address;
      request->is_server = is_server;
      return true;
    }
  }
  return false;
}

}  // namespace

void ChangeMaintenance(const CallPtr& call) {
  JobParameters parameters(call);
  MaintenanceRequest request{.lifetime = kMarkLifetimeByDefault, .origin = call->origin()};
  const std::string action = call->Parameter("action");
  if (action == "confirm") {
    request.action = MaintenanceAction::kConfirm;
  } else if (action == "end") {
    request.action = MaintenanceAction::kEnd;
  } else if (action != "start") {
    parameters.Reject("'action' must be start, confirm or end");
  }
  if (!FindMaintainedNode(*call->context().store.view()->cluster, call->Parameter("node"),
                          &request)) {
    parameters.Reject(
        "'node' must be the TCP address of a data node, the HTTP address of a meta node, or the "
        "id of either; influxd-ctl show lists them");
  }
  if (parameters.Has("for")) {
    request.lifetime = ParseGoDuration(call->Parameter("for")).value_or(Duration());
    if (request.lifetime <= Duration() || request.lifetime > kMarkLifetimeMax) {
      parameters.Reject("'for' must be a positive duration of at most " +
                        FormatGoDuration(kMarkLifetimeMax));
    }
  }
  request.is_forced = parameters.Flag("force");
  request.keeps_mark = parameters.Flag("when-ready");
  request.is_dry_run = parameters.Flag("dry-run");
  if (!parameters.Accept()) return;
  OnDataWorker(call, [call, request] { AnswerMaintenance(call, request); });
}

}  // namespace almanac::server::routes
