// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /read-verdict: which reads a data node's gateway should refuse, and where queries should go.
// POST /delete: a statement of a gateway's client.
#include <array>
#include <format>
#include <map>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/numbers.h"
#include "base/text/hex.h"
#include "http/error_body.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "supervisor/gateways/down_members.h"
#include "wire/gateway_protocol.h"

namespace almanac::server::routes {
namespace {

/// Most databases share their route with many others. Names are hexadecimal, as they can be any
/// bytes.
boost::json::object RoutesJson(const wire::QueryRoutes& routes, std::uint64_t known) {
  if (routes.id == known) return {{"id", std::to_string(routes.id)}};
  boost::json::array nodes;
  for (const wire::RouteNode& node : routes.nodes) {
    nodes.push_back({{"tcp", node.tcp_address},
                     {"http", node.http_address},
                     {"running", node.is_running},
                     {"fit", node.is_fit}});
  }
  std::map<wire::DatabaseRoute, boost::json::array> names;
  for (const auto& [name, route] : routes.databases) names[route].emplace_back(HexEncode(name));
  boost::json::array databases;
  for (auto& [route, its_names] : names) {
    databases.push_back({{"names", std::move(its_names)},
                         {"owners", boost::json::value_from(route.owners)},
                         {"homes", boost::json::value_from(route.homes)},
                         {"behind", boost::json::value_from(route.behind)},
                         {"unsettled", route.is_unsettled}});
  }
  boost::json::array monitors;
  for (const std::string& name : routes.monitors) monitors.emplace_back(HexEncode(name));
  return {{"id", std::to_string(routes.id)},
          {"nodes", std::move(nodes)},
          {"databases", std::move(databases)},
          {"monitors", std::move(monitors)},
          {"drives-deletes", routes.drives_deletes}};
}

void ReplyWithReadVerdict(const CallPtr& call, const std::string& id,
                          const supervisor::ReadVerdict& verdict, std::uint64_t known_routes = 0) {
  const auto list = [](const std::vector<ShardId>& shards) {
    boost::json::array out;
    for (const ShardId shard : shards) out.emplace_back(shard.value());
    return out;
  };
  boost::json::array dropped;
  for (const std::string& database : verdict.dropped) dropped.emplace_back(HexEncode(database));
  boost::json::object body{{"id", id},
                           {"behind", list(verdict.behind)},
                           {"covered", list(verdict.covered)},
                           {"changing", list(verdict.changing)},
                           {"down-servers", boost::json::value_from(verdict.down.servers)},
                           {"down-data-nodes", boost::json::value_from(verdict.down.data_nodes)},
                           {"dropped", std::move(dropped)},
                           {"deletes-recorded", verdict.has_recorded_deletes},
                           {"recorded-damage", list(verdict.recorded_damage)}};
  if (verdict.routes) body["routes"] = RoutesJson(*verdict.routes, known_routes);
  call->Json(boost::json::serialize(body));
}

}  // namespace

void AwaitReadVerdict(const CallPtr& call) {
  JobParameters parameters(call);
  if (call->Parameter("down-only") == "true") {
    if (!parameters.Accept()) return;
    const ApiContext& context = call->context();
    supervisor::ReadVerdict none;
    if (const auto replica = context.store.consensus()) {
      none.down = supervisor::FindDownMembers(*context.store.view()->cluster, replica->status(),
                                              context.data.census);
    }
    return ReplyWithReadVerdict(call, "", none);
  }
  supervisor::VerdictRequest request{parameters.Node("node"),
                                     {parameters.Number("start")},
                                     ParseUnsigned(call->Parameter("known"))};
  if (!parameters.Accept()) return;
  const http::Headers& headers = call->request().headers;
  request.report.has_node_ended = headers.Get(wire::kNodeEndedHeader).has_value();
  request.report.has_long_pool = headers.Get(wire::kLongPoolHeader).has_value();
  request.report.damaged_writes =
      wire::ParseHeaderNumbers(headers.Get(wire::kDamagedWritesHeader).value_or(""));
  for (const auto word :
       std::views::split(headers.Get(wire::kUnorderedDeletesHeader).value_or(""), ' '))
    request.unordered_deletes.push_back(
        HexDecode(std::string_view(word).substr(word.empty() ? 0 : 1)).value_or(""));
  request.known_routes = ParseUnsigned(headers.Get(wire::kRoutesHeader).value_or(""));
  request.done = [call, known = request.known_routes.value_or(0)](
                     const Result<supervisor::ReadVerdict>& verdict) {
    if (!verdict) return call->Fail(verdict.error());
    ReplyWithReadVerdict(call, std::to_string(verdict->id), *verdict, known);
  };
  call->context().data.verdicts.Hold(std::move(request));
}

void RunDelete(const CallPtr& call) {
  JobParameters parameters(call);
  const std::string user = call->Parameter("user");
  // The gateway has had its node check the user.
  supervisor::deletes::DeleteRequest request{
      parameters.Node("node"),
      parameters.Number("request"),
      call->Parameter("db"),
      call->Parameter("statement"),
      {user.empty() ? model::OriginKind::kAnonymous : model::OriginKind::kUser, user,
       call->Parameter("address")}};
  if (request.id == 0) parameters.Reject("request is required");
  if (!parameters.Accept()) return;
  call->context().data.deletes.Submit(std::move(request), [call](const auto& outcome) {
    constexpr auto kNames =
        std::to_array<std::string_view>({"done", "failed", "obstacle", "wait", "pass"});
    call->Json(std::format(R"({{"outcome":"{}","error":{}}})",
                           kNames.at(std::to_underlying(outcome.kind)),
                           http::JsonQuote(outcome.error)));
  });
}

}  // namespace almanac::server::routes
