// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the signs of missed and lost writes in the data nodes' statistics.
//
// Layer: supervisor/losses. No I/O.
#pragma once

#include <map>
#include <optional>

#include "supervisor/census/activity_watch.h"
#include "supervisor/losses/handoff_losses.h"
#include "supervisor/losses/missed_writes.h"

namespace almanac::supervisor {

/// Thread-compatible.
class LossSigns {
 public:
  /// What has been read in one term of leadership. The term keeps it.
  struct Readings {
    ActivityWatch::Readings nodes;
    std::optional<HandoffLosses> losses;
  };

  /// `is_periodic`: the leader reads the statistics periodically.
  explicit LossSigns(bool is_periodic = true) : is_periodic_(is_periodic), activity_(is_periodic) {}

  /// As ActivityWatch::Observe().
  void Observe(Readings* readings, NodeId node, datanode::NodeStatistics statistics,
               const CallTiming& timing, const CensusReport& report);
  /// As ActivityWatch::Fill(). It also sets the report's missed writes.
  void Fill(Readings* readings, CensusReport* report);

 private:
  HandoffLosses& LossesOf(Readings* readings, const CensusReport& report) const;

  bool is_periodic_;
  ActivityWatch activity_;
  /// When each node was last seen hung or out of space, if that was after its last response. That
  /// outlasts a term, because it may still end in a restart that loses writes.
  std::map<NodeId, Instant> impaired_at_;
  MissedWrites missed_;
};

}  // namespace almanac::supervisor
