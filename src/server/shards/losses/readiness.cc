// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/losses/readiness.h"

#include <algorithm>
#include <array>
#include <tuple>

namespace almanac::server {
namespace {

constexpr std::array<std::string_view, 12> kReadinessNames{
    "ok",          "last",           "undecided",  "draining", "catching-up", "starting",
    "maintenance", "writes-failing", "incomplete", "hung",     "down",        "unknown"};

Readiness ReadinessIgnoringOthers(const NodeFitness& node) {
  if (node.is_down) return Readiness::kDown;
  if (node.is_detached) return Readiness::kUnknown;
  if (node.is_hung) return Readiness::kHung;
  if (node.lacking > 0) return Readiness::kIncomplete;
  if (node.fails_writes) return Readiness::kWritesFailing;
  if (node.is_in_maintenance) return Readiness::kMaintenance;
  if (node.is_starting) return Readiness::kStarting;
  if (node.is_catching_up) return Readiness::kCatchingUp;
  return node.is_draining ? Readiness::kDraining : Readiness::kOk;
}

}  // namespace

std::string_view Name(Readiness readiness) {
  return kReadinessNames.at(static_cast<std::size_t>(readiness));
}

Readiness ParseReadiness(std::string_view name) {
  const auto* found = std::ranges::find(kReadinessNames, name);
  if (found == kReadinessNames.end()) return Readiness::kUndecided;
  return static_cast<Readiness>(found - kReadinessNames.begin());
}

Readiness DecideReadiness(std::vector<NodeFitness> nodes, NodeId asked) {
  // If several nodes, and at least half, fail writes, ignore those failures. They probably have a
  // common cause, and the remaining nodes could not serve all clients.
  const auto failing =
      static_cast<std::size_t>(std::ranges::count(nodes, true, &NodeFitness::fails_writes));
  if (failing > 1 && 2 * failing >= nodes.size()) {
    for (NodeFitness& node : nodes) node.fails_writes = false;
  }
  const auto best = std::ranges::min_element(nodes, {}, [](const NodeFitness& node) {
    return std::tuple(ReadinessIgnoringOthers(node), node.lacking, node.node);
  });
  // Keep every node ready if all seem down, because the leader's own network may be at fault, and
  // also if the cluster has no data node yet.
  if (best == nodes.end() || best->is_down) return Readiness::kLast;
  const auto found = std::ranges::find(nodes, asked, &NodeFitness::node);
  if (found == nodes.end()) return Readiness::kUnknown;
  const Readiness alone = ReadinessIgnoringOthers(*found);
  return found == best && !GetsClients(alone) ? Readiness::kLast : alone;
}

}  // namespace almanac::server
