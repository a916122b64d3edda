// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Groups the reasons of a status under their causes, so that one fault gets one piece of advice.
//
// Layer: server/health. Pure.
#pragma once

#include <string>
#include <vector>

#include "server/health/cluster_status.h"
#include "supervisor/census/census_report.h"

namespace almanac::server {

struct Cause {
  Severity severity = Severity::kWarning;  ///< The worst of the fault and its effects.
  /// A reason that no other explains, or one that stands for the same reason on several nodes.
  HealthReason fault;
  /// The reasons that the fault causes, the worst first. Only the fault's advice applies.
  std::vector<HealthReason> effects{};
  std::string impact{};               ///< What it means for clients; may be empty.
  std::vector<std::string> errors{};  ///< The raw errors that the fault's text leaves out.
};

/// Every reason is in exactly one cause. The worst cause comes first.
[[nodiscard]] std::vector<Cause> GroupByCause(const std::vector<HealthReason>& reasons,
                                              const supervisor::CensusReport& census);

}  // namespace almanac::server
