// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Adds the source's values of a range of time that the destination lacks (FillRange).
//
// Layer: supervisor/copies. Blocking: for worker threads.
//
// It joins excerpts of both copies as a comparison joins their files. A client can overwrite a
// value on both nodes just before the fill writes the older one. So the fill reads the source again
// after its writes, and writes the newer value too.
#pragma once

#include "supervisor/copies/operation.h"
#include "supervisor/copies/shard_copies.h"

namespace almanac::supervisor::copies {

[[nodiscard]] MergeReport FillGap(const Operation& operation, const Pair& pair,
                                  const FillRange& range);

}  // namespace almanac::supervisor::copies
