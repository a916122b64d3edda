// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gateways/query_routes.h"

#include "base/digest.h"
#include "datanode/http_address.h"
#include "supervisor/fitness/readiness.h"

namespace almanac::supervisor {

std::vector<wire::RouteNode> JudgeRouteNodes(const fitness::Judge& judge, const ReadFacts& facts) {
  std::vector<wire::RouteNode> nodes;
  for (const DataNodeReport& report : judge.census().nodes) {
    const model::Node& node = report.node;
    const fitness::Conditions conditions = judge.OfNode(node.id);
    wire::RouteNode& route = nodes.emplace_back(node.tcp_address);
    if (report.client_port != wire::ClientPort::kBare) {
      route.http_address = datanode::RemoteHttpAddress({node.tcp_address, node.http_address});
    }
    route.is_running =
        IsFit(conditions.Without({fitness::Condition::kCatchingUp}), fitness::Purpose::kRead) &&
        !facts.restarted.contains(node.id);
    route.is_fit = route.is_running && IsFit(conditions, fitness::Purpose::kRead) &&
                   ReadinessOf(judge, node.id).gets_clients();
  }
  return nodes;
}

std::vector<std::string> FindMonitors(const model::Cluster& cluster) {
  const model::Access& access = cluster.private_state().access;
  std::vector<std::string> names;
  access.accounts.ForEach([&](const model::Grantee& account) {
    const model::User* user = cluster.public_state().users.Find(account.name);
    if (user != nullptr && !user->admin &&
        (model::HeldOn(access, *user, "") & BitOf(model::Permission::kMonitor)) != 0) {
      names.push_back(account.name);
    }
  });
  return names;
}

std::uint64_t HashOfRoutes(const wire::QueryRoutes& routes) {
  DigestBuilder hash;
  const auto add_number = [&](std::uint64_t number) { hash.Add(number); };
  add_number(routes.drives_deletes ? 1U : 0U);
  add_number(routes.nodes.size());
  for (const wire::RouteNode& node : routes.nodes) {
    hash.Add(node.tcp_address).Add(node.http_address);
    add_number((node.is_running ? 1U : 0U) + (node.is_fit ? 2U : 0U));
  }
  add_number(routes.databases.size());
  for (const auto& [name, route] : routes.databases) {
    hash.Add(name);
    add_number(route.is_unsettled ? 1U : 0U);
    for (const auto* positions : {&route.owners, &route.homes, &route.behind}) {
      add_number(positions->size());
      for (const std::uint64_t position : *positions) add_number(position);
    }
  }
  for (const std::string& name : routes.monitors) hash.Add(name);
  return hash.Finish().value | 1U;
}

}  // namespace almanac::supervisor
