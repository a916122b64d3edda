// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which files of two copies a merge join must read.
//
// Layer: supervisor/copies. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>

#include "supervisor/copies/incremental_scan.h"
#include "supervisor/copies/operation.h"

namespace almanac::supervisor::copies {

struct JoinPlan {
  /// Why it leaves out the source's first files.
  enum class Basis : std::uint8_t {
    kEqualFiles,  ///< The destination has the same ones.
    kFinding,     ///< An earlier join has found their values in the destination.
    kDelivery,    ///< The task has sent their values there.
  };

  Both<std::size_t> first_joined;
  Basis basis = Basis::kEqualFiles;
  bool skips_surplus = false;  ///< See MergeJoin::Surplus::kSkipped.
  bool is_needless = false;
  bool is_equal = false;  ///< The digests show that both copies hold the same values.
};

/// `ours` are the source's files, and `theirs` the destination's.
[[nodiscard]] JoinPlan PlanJoin(const Operation& operation, const Pair& pair,
                                const MergeOptions& options, const KnownFiles& ours,
                                const KnownFiles& theirs);

/// Copies that begin with different files are joined whole. If an earlier task has seen that, the
/// first scans stream the old files too. Otherwise a second scan would repeat the new ones.
[[nodiscard]] FileFilter NeededByFirstScans(const Operation& operation, const Pair& pair,
                                            const MergeOptions& options);

/// A compaction mixes values that have been sent with new ones. Returns whether sending those again
/// costs less than reading the destination to tell them apart. `ours` are the source's files.
[[nodiscard]] bool IsCheaperToRepeat(const Tuning& tuning, const Delivery& delivery,
                                     const KnownFiles& ours);

/// Describes the files of a copy for a verdict. The caller sets `node`.
[[nodiscard]] model::VerifiedCopy DescribeFiles(const TaskMemory& task, const MergeOptions& options,
                                                const KnownFiles& files);

}  // namespace almanac::supervisor::copies
