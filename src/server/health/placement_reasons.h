// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the status says about where databases live, and how many replicas they have.
//
// Layer: server/health. Pure.
#pragma once

#include "server/health/cluster_status.h"

namespace almanac::server {

/// Adds warnings and notes.
void AddPlacementReasons(const ClusterFacts& facts, ClusterStatus* status);

}  // namespace almanac::server
