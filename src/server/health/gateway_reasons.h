// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the status says about missing gateways, and about those that cannot do their whole job.
//
// Layer: server/health. Pure.
#pragma once

#include "server/health/cluster_status.h"

namespace almanac::server {

void AddGatewayReasons(const ClusterFacts& facts, ClusterStatus* status);

}  // namespace almanac::server
