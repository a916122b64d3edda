// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which data nodes should get clients. The decision covers all nodes together, and keeps one in.
//
// Layer: server/shards. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/strong_id.h"

namespace almanac::server {

/// From kDraining on, the node should get no clients; the later ones would serve them worse.
enum class Readiness : std::uint8_t {
  kOk,
  kLast,       ///< No node is fit.
  kUndecided,  ///< No leader has decided.
  kDraining,
  kStarting,    ///< The leader has not listed its shards since its start.
  kIncomplete,  ///< It lacks points that another running owner has.
  kHung,
  kDown,
  kUnknown,  ///< No data node of the cluster, or one that has to be added again.
};
[[nodiscard]] constexpr bool GetsClients(Readiness readiness) {
  return readiness < Readiness::kDraining;
}
/// "ok", "last", "undecided" and so on.
[[nodiscard]] std::string_view Name(Readiness readiness);
/// kUndecided for any other text.
[[nodiscard]] Readiness ReadinessNamed(std::string_view name);

struct NodeFitness {
  NodeId node;
  bool is_draining = false;
  bool is_starting = false;
  std::size_t lacking = 0;  ///< Shards.
  bool is_hung = false;
  bool is_down = false;
  bool is_detached = false;  ///< It has lost its list of meta servers.
};

/// `nodes` are all data nodes of the cluster; `asked` may be none of them.
[[nodiscard]] Readiness DecideReadiness(const std::vector<NodeFitness>& nodes, NodeId asked);

}  // namespace almanac::server
