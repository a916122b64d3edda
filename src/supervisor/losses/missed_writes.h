// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the copies that may lack writes for which no handoff is queued. copy_review.h turns these
// signs into doubts.
//
// Layer: supervisor/losses. No I/O.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// The shards of `owner` that have probably taken writes lately: a node lists them as hot.
[[nodiscard]] std::set<ShardId> HotShardsOf(const CensusReport& report, NodeId owner);

/// Thread-compatible.
class MissedWrites {
 public:
  void Add(const MissedWrite& write) { found_.push_back(write); }
  /// The node may have missed any write from `since` until now.
  void AddGap(const CensusReport& report, NodeId node, Instant since, model::DoubtCause cause);
  /// Finds the writes that `sender` has neither delivered nor queued, because its hinted handoff is
  /// disabled. `before` is its previous activity, or null.
  void ObserveSender(const CensusReport& report, NodeId sender, const NodeActivity* before,
                     const NodeActivity& now, bool has_restarted);
  /// Moves the findings to the report. Each node's `activity` must be set.
  void Fill(CensusReport* report);

 private:
  /// A time in which the node may have missed any write.
  struct Gap {
    WallTime from;
    Instant until;
  };

  /// Returns whether the other nodes have been listed after the gap.
  bool MarkWritesInGap(const CensusReport& report, NodeId node, model::DoubtCause cause,
                       const Gap& gap);

  std::map<std::pair<NodeId, model::DoubtCause>, Gap> gaps_;
  std::vector<MissedWrite> found_;
};

}  // namespace almanac::supervisor
