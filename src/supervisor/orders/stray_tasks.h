// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The tasks that merge or delete a node's stray copies at an operator's request.
//
// Layer: supervisor/orders. Pure.
#pragma once

#include "supervisor/census/census_report.h"
#include "supervisor/orders/job_starter.h"

namespace almanac::supervisor {

/// Adds tasks and refusals for the copies that `order` names, or for all strays of its node.
/// kPrecondition if the node is down.
[[nodiscard]] Status PlanStrays(const ShardOrder& order, const CensusReport& census,
                                PlannedJob* planned);

}  // namespace almanac::supervisor
