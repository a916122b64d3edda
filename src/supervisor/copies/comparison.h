// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the values of one copy that another lacks or holds differently, and writes them.
//
// Layer: supervisor/copies. Blocking: for worker threads.
//
// 1. A scan of each copy hashes its files, and keeps the small ones and the indexes of the
//    others.
// 2. The equal files with which both copies begin need no comparison, and stay *unjoined*. So do
//    source files that an earlier join of the task has found in the destination, and all
//    files if a verdict has the digests of both copies (join_plan.h).
// 3. A merge join reads the other files once, and fills a batch with differences. Their streams
//    are opened beforehand, so a compaction cannot remove them. If one has already gone, an
//    incremental scan finds what has replaced it.
// 4. A recheck of both copies drops the differences that writes in flight, overwrites and
//    deletes explain. The rest is looked up in the unjoined files, then counted and written.
//
// Unless the surplus is counted, a value in a large unjoined file counts as equal even if the
// destination has overwritten it.
#pragma once

#include "supervisor/copies/operation.h"

namespace almanac::supervisor::copies {

/// With kTail, it adds the values of the source's new files, and overwrites none that the
/// destination has received since its upload.
[[nodiscard]] MergeReport CompareAndMerge(const Operation& operation, const Pair& pair,
                                          const MergeOptions& options);

/// Sends the values that a tail could not send. Before the join, it may write for as long as a tail
/// without a recheck, whose flushes would be compacted and would spoil the next tail too.
[[nodiscard]] MergeReport CompareInsteadOfTail(const Operation& operation, const Pair& pair,
                                               bool is_round);

}  // namespace almanac::supervisor::copies
