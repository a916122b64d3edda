// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The reasons of the cluster's status that concern data nodes. The status is ok only with recent
// proof from each node that it lists its shards, stores its writes and delivers its queues.
//
// Layer: server/health. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "server/health/cluster_status.h"

namespace almanac::server {

/// The most reasons of one code in a status. Its list of data nodes shows the remaining nodes.
inline constexpr std::size_t kNodeReasonsMax = 5;

[[nodiscard]] std::vector<HealthReason> DataNodeReasons(const ClusterFacts& facts);

/// The start of the advice for hung nodes, if a job or a restore may be uploading to one of them.
/// Otherwise it is empty.
[[nodiscard]] std::string AdviceOnOpenUploads(const model::Cluster& cluster,
                                              const std::vector<NodeId>& hung);

}  // namespace almanac::server
