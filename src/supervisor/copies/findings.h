// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps the results of a merge join for the later comparisons of its task (task_memory.h).
//
// Layer: supervisor/copies. No I/O.
#pragma once

#include "supervisor/copies/compared_copy.h"
#include "supervisor/copies/join_plan.h"

namespace almanac::supervisor::copies {

/// `join` has read the files `joined` from their first keys to their last. Returns whether it has
/// shown that the copies are equal.
[[nodiscard]] bool NoteFindings(const Operation& operation, const JoinPlan& plan,
                                const Both<KnownFiles>& joined, const MergeJoin& join,
                                Both<ComparedCopy>& copies);

}  // namespace almanac::supervisor::copies
