// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the values of one copy that another lacks or holds differently, and writes them.
//
// Layer: server/shards. Blocking: for worker threads.
//
// 1. Hash the files of both copies. The equal files with which both begin cancel.
// 2. If the source's other files may not fit one batch, sum both copies' other files by cell.
// 3. For each batch of suspects, collect the source's values and look them up in the destination.
//    Look again for those that may have been in flight, and check that the source still has them.
//
// A value of a large cancelled file counts as equal even if the destination has overwritten it.
#pragma once

#include <string>

#include "server/shards/copies/operation.h"

namespace almanac::server::copies {

/// For every mode but kTail.
[[nodiscard]] MergeReport CompareAndMerge(const Operation& operation, const Pair& pair,
                                          const MergeOptions& options);

/// Identifies the contents of files, in their order.
[[nodiscard]] std::string VersionOf(const KnownFiles& files);

}  // namespace almanac::server::copies
