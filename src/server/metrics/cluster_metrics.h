// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The metrics of data nodes, shards and databases, and the cluster's verdict.
//
// Layer: server/metrics. Pure.
#pragma once

#include "server/health/cluster_status.h"
#include "server/metrics/families.h"

namespace almanac::server::metrics {

void AddClusterMetrics(const ClusterFacts& facts, Families& to);

}  // namespace almanac::server::metrics
