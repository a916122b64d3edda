// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Recomputes the result gaps, one statement at a time.
//
// Layer: supervisor/gaps/results. Blocking: for worker threads.
#pragma once

#include "supervisor/gaps/environment.h"
#include "supervisor/gaps/results/rerun_query.h"

namespace almanac::supervisor::gaps {

/// Gives each gap that is due a turn of a few seconds. Returns whether it has done anything.
[[nodiscard]] bool RecomputeGaps(const GapEnvironment& env, store::LeaderTerm& term,
                                 CatalogCache& catalog);

}  // namespace almanac::supervisor::gaps
