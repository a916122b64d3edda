// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the data nodes that may be waiting for a meta server that does not respond.
//
// Layer: server/health. Pure.
//
// A data node polls one server, and sends it its announcements, both without a timeout. If that
// server's host goes off, no connection is closed, so the node misses all changes of the metadata
// and stops announcing itself, although it responds to the leader.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/health/cluster_status.h"

namespace almanac::server {

inline constexpr std::string_view kWaitingNodesCode = "data-nodes-waiting";

/// The result has the verdict kOk, and is only a note, if the servers that are down are all in
/// maintenance. Removes from `silent_nodes` the data nodes whose silence a server's absence
/// explains.
[[nodiscard]] std::optional<HealthReason> FindWaitingNodes(const ClusterFacts& facts,
                                                           const std::vector<ServerStatus>& servers,
                                                           std::vector<std::string>* silent_nodes);

}  // namespace almanac::server
