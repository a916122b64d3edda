// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Fills the copy gaps, one at a time.
//
// Layer: supervisor/gaps. Blocking: for worker threads.
#pragma once

#include "supervisor/gaps/environment.h"

namespace almanac::supervisor::gaps {

/// Tries each gap that is due, and returns when it has tried all or the term has ended.
void FillGaps(const GapEnvironment& env, store::LeaderTerm& term);

}  // namespace almanac::supervisor::gaps
