// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which data nodes a load balancer should use. At least one node always stays ready.
//
// Layer: server/shards. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/strong_id.h"

namespace almanac::server {

/// A node gets no clients if its value is kDraining or later. Those values are ordered by how much
/// harm clients would suffer on such a node, least first.
enum class Readiness : std::uint8_t {
  kOk,
  kLast,       ///< No node is fit, so this one gets clients anyway.
  kUndecided,  ///< No leader has decided.
  kDraining,
  kCatchingUp,  ///< It has returned, and still waits for hinted handoff.
  kStarting,    ///< The leader has not listed its shards since its start.
  kMaintenance,
  kWritesFailing,
  kIncomplete,  ///< It runs on a new or old disk, and another running owner has its shards.
  kHung,
  kDown,
  kUnknown,  ///< Not a data node of the cluster, or one that must be added again.
};
[[nodiscard]] constexpr bool GetsClients(Readiness readiness) {
  return readiness < Readiness::kDraining;
}
/// "ok", "last", "undecided" and so on.
[[nodiscard]] std::string_view Name(Readiness readiness);
/// The inverse of Name(). Returns kUndecided for an unknown name.
[[nodiscard]] Readiness ParseReadiness(std::string_view name);

struct NodeFitness {
  NodeId node;
  bool is_draining = false;
  bool is_starting = false;
  std::size_t lacking = 0;  ///< The number of shards that the node lacks until they are refilled.
  bool is_hung = false;
  bool is_down = false;
  bool is_detached = false;  ///< It has lost its list of meta servers.
  bool is_catching_up = false;
  bool is_in_maintenance = false;
  bool fails_writes = false;
};

/// `nodes` are all data nodes of the cluster. `asked` need not be one of them.
[[nodiscard]] Readiness DecideReadiness(std::vector<NodeFitness> nodes, NodeId asked);

}  // namespace almanac::server
