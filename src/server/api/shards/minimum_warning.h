// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The warning of `remove-data` for a cluster that is left with too few nodes.
//
// Layer: server/api. Pure.
#pragma once

#include <cstddef>
#include <string>

#include "model/cluster.h"

namespace almanac::server {

/// Names the databases whose minimum of replicas exceeds `nodes_left`. Empty if there are none, or
/// if no node is left.
[[nodiscard]] std::string WarnOfMinimum(const model::Cluster& cluster, std::size_t nodes_left);

}  // namespace almanac::server
