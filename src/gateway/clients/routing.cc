// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/routing.h"

#include <algorithm>
#include <utility>

namespace almanac::gateway {
namespace {

/// A node reads its own copies, and asks the others' gateways for the rest. So any node answers
/// rightly unless it is behind itself, and a home also avoids the faults of an asker.
enum class NodeRank : std::uint8_t { kFitHome, kFit, kRunning, kUnfit };

NodeRank RankNode(const wire::RouteNode& node, std::uint64_t position,
                  const std::vector<const wire::DatabaseRoute*>& databases) {
  bool is_home = true;
  for (const wire::DatabaseRoute* database : databases) {
    if (std::ranges::binary_search(database->behind, position)) return NodeRank::kUnfit;
    is_home = is_home && std::ranges::binary_search(database->homes, position);
  }
  if (!node.is_fit) return node.is_running ? NodeRank::kRunning : NodeRank::kUnfit;
  return is_home ? NodeRank::kFitHome : NodeRank::kFit;
}

}  // namespace

Route ChooseRoute(const wire::QueryRoutes& routes, const std::string& own_address,
                  const DatabaseNames& databases, std::uint64_t turn, bool is_reopening) {
  const auto own = std::ranges::find(routes.nodes, own_address, &wire::RouteNode::tcp_address);
  if (own == routes.nodes.end()) return {};
  const auto own_position = static_cast<std::uint64_t>(own - routes.nodes.begin());
  Route route{.own = &*own};
  std::vector<const wire::DatabaseRoute*> known;
  for (const std::string& name : databases) {
    const auto found = routes.databases.find(name);
    if (found == routes.databases.end()) continue;
    known.push_back(&found->second);
    route.is_unsettled = route.is_unsettled || found->second.is_unsettled;
    if (std::ranges::binary_search(found->second.behind, own_position)) route.lacking = name;
  }
  // The own node takes requests, so it runs, even if the leader has yet to see that.
  const NodeRank own_rank = route.lacking.empty()
                                ? std::min(RankNode(*own, own_position, known), NodeRank::kRunning)
                                : NodeRank::kUnfit;
  for (const NodeRank rank : {NodeRank::kFitHome, NodeRank::kFit, NodeRank::kRunning}) {
    if (rank >= own_rank && !(is_reopening && rank == NodeRank::kFitHome)) break;
    std::vector<const wire::RouteNode*> equals;
    for (std::uint64_t at = 0; at < routes.nodes.size(); ++at) {
      const wire::RouteNode& node = routes.nodes[at];
      if (at != own_position && !node.http_address.empty() && RankNode(node, at, known) == rank)
        equals.push_back(&node);
    }
    for (std::size_t count = 0; count < equals.size(); ++count) {
      route.others.push_back(equals[(turn + count) % equals.size()]);
    }
  }
  return route;
}

std::vector<const wire::RouteNode*> OwnersOf(const wire::QueryRoutes& routes,
                                             const std::string& database) {
  std::vector<const wire::RouteNode*> owners;
  const auto found = routes.databases.find(database);
  if (found == routes.databases.end()) return owners;
  for (const std::uint64_t position : found->second.owners) {
    if (position < routes.nodes.size()) owners.push_back(&routes.nodes[position]);
  }
  return owners;
}

}  // namespace almanac::gateway
