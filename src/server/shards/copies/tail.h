// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Sends a copy's newest flushes to another copy (Mode::kTail).
//
// Layer: server/shards. Blocking: for worker threads.
#pragma once

#include "server/shards/copies/operation.h"

namespace almanac::server::copies {

[[nodiscard]] MergeReport MergeTail(const Operation& operation, const Pair& pair,
                                    const MergeOptions& options);

}  // namespace almanac::server::copies
