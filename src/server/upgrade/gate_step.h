// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides whether the cluster's feature level can rise, and which members prevent that.
//
// Layer: server/upgrade. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "model/cluster.h"

namespace almanac::server {

/// The level that each member reported. A member that did not answer is absent.
using ReportedLevels = std::map<RaftId, model::FeatureLevel>;

struct GateStep {
  /// Set if every member supports a higher level than the cluster has.
  std::optional<model::FeatureLevel> raise_to;
  std::vector<std::string> outdated;  ///< HTTP addresses of members below the wanted level.
  std::vector<std::string> unknown;   ///< HTTP addresses of members that reported no level.
};

/// Every member on record counts: voters, learners, and servers that are still being enlisted.
[[nodiscard]] GateStep NextGateStep(const model::Cluster& cluster, const ReportedLevels& reported,
                                    model::FeatureLevel wanted);

/// Names the outdated and unknown members for an operator; empty if there are none.
[[nodiscard]] std::string DescribeBlockers(const GateStep& step);

}  // namespace almanac::server
