// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The rules by which observations open and close the doubts about the copies of one shard.
//
// Layer: supervisor/losses. Pure. Only ReviewCopies() uses it.
#pragma once

#include <vector>

#include "supervisor/losses/copy_review.h"

namespace almanac::supervisor {

/// What a review knows of one node.
struct ReviewedNode {
  const DataNodeReport* report = nullptr;
  /// These are null unless they show the node's present process, on its recorded disk.
  const ShardListing* listing = nullptr;
  const datanode::NodeStatistics* statistics = nullptr;
  Sighting earlier{};
  FileRecord earlier_files{};
  FileRecord* files = nullptr;  ///< Already updated from `statistics`. Null for an unmarked disk.
  bool is_newly_read = false;   ///< No earlier review has used `statistics`.
  bool may_have_restarted = false;  ///< Since the observations that the baselines rest on.
};

struct ReviewedCopy {
  const ReviewedNode* node = nullptr;
  model::CopyState state{};
};

/// What may show that a shard's replicas are equal.
struct EqualityProofs {
  model::JobId repair{};  ///< The newest job that made or found them equal, or 0.
  const model::ShardVerdict* verdict = nullptr;
  bool is_verdict_new = false;  ///< This leader has committed it since the previous review.
};

[[nodiscard]] constexpr bool IsClosedByEquality(model::DoubtCause cause) {
  return cause != model::DoubtCause::kJoining && cause != model::DoubtCause::kUnloaded;
}

/// A doubt whose cause was seen at the time of the report.
[[nodiscard]] model::Doubt NewDoubt(const CensusReport& report, model::DoubtCause cause);

/// Updates the state of each owner's copy. After a delete, it also ends their records of files.
void ReviewShard(const CensusReport& report, const EqualityProofs& proofs,
                 std::vector<ReviewedCopy>& copies);

}  // namespace almanac::supervisor
