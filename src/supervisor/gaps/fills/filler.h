// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which fills are due. The shards are filled side by side, and each by one fill at a time.
//
// Layer: supervisor/gaps/fills. Blocking: for worker threads.
#pragma once

#include <functional>

#include "supervisor/gaps/environment.h"

namespace almanac::supervisor::gaps {

/// So many fills run at once. Only two of them may read a whole shard.
inline constexpr unsigned kFillsAtOnce = 8;

/// Hands `start` one task for each shard that has work, and no task yet. `start` returns whether it
/// will run the task, and must keep `term` alive until then.
void FillGaps(const GapEnvironment& env, store::LeaderTerm& term,
              const std::function<bool(std::function<void()>)>& start);

}  // namespace almanac::supervisor::gaps
