// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Sends a copy's newest flushes to another copy (Mode::kTail).
//
// Layer: supervisor/copies. Blocking: for worker threads.
#pragma once

#include "supervisor/copies/operation.h"

namespace almanac::supervisor::copies {

[[nodiscard]] MergeReport MergeTail(const Operation& operation, const Pair& pair,
                                    const MergeOptions& options);

}  // namespace almanac::supervisor::copies
