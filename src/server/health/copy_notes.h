// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The notes of `status` on copies whose doubts are no fault of the cluster.
//
// Layer: server/health. Pure.
#pragma once

#include <vector>

#include "server/health/cluster_status.h"

namespace almanac::server {

/// Names the copies that are joining, and those that have started without their files.
void AddCopyNotes(const ClusterFacts& facts, std::vector<HealthReason>* out);

}  // namespace almanac::server
