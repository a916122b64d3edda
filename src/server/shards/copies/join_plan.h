// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which files of two copies a merge join must read.
//
// Layer: server/shards. No I/O.
#pragma once

#include <cstddef>

#include "server/shards/copies/operation.h"

namespace almanac::server::copies {

struct JoinPlan {
  Both<std::size_t> first_joined;
  /// It leaves out files of the source that the task has already found in the destination, or has
  /// sent there.
  bool uses_finding = false;
  bool is_needless = false;
  bool is_equal = false;  ///< The digests show that both copies hold the same values.
};

/// `ours` are the source's files, and `theirs` the destination's.
[[nodiscard]] JoinPlan PlanJoin(const Operation& operation, const Pair& pair,
                                const MergeOptions& options, const KnownFiles& ours,
                                const KnownFiles& theirs);

/// Describes the files of a copy for a verdict. The caller sets `node`.
[[nodiscard]] model::VerifiedCopy DescribeFiles(const TaskMemory& task, const MergeOptions& options,
                                                const KnownFiles& files);

}  // namespace almanac::server::copies
