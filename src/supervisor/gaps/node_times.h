// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps model::NodeTimes current.
//
// Layer: supervisor/gaps. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "model/conditions/gaps.h"
#include "supervisor/census/census_report.h"
#include "supervisor/gaps/times.h"

namespace almanac::supervisor::gaps {

/// When this server has last heard a node's present start, and the one before.
struct LastHeard {
  std::optional<std::uint64_t> start{};
  UnixNanos at = 0;
  UnixNanos before = 0;

  void Update(const DataNodeReport& node);
  /// The later of the two that precedes `time`, or 0.
  [[nodiscard]] UnixNanos Before(UnixNanos time) const {
    return at < time ? at : before < time ? before : 0;
  }
};

/// A node that has stopped outside maintenance, within these times, and is back.
struct UnplannedStop {
  NodeId node{};
  Range time{};
  UnixNanos present_since = 0;  ///< As in model::NodeTimes.
};

struct NodeReview {
  model::NoteGaps changes{};
  std::vector<UnplannedStop> stops{};
  std::set<NodeId> shaken{};  ///< They have just left or returned, outside maintenance.
};

/// `report` is the leader's, and `cluster` is at least as new.
[[nodiscard]] NodeReview ReviewNodes(const model::Cluster& cluster, const CensusReport& report,
                                     const std::map<NodeId, LastHeard>& heard, const Clock& clock);

/// Whether the record has taken in the node's last absence.
[[nodiscard]] bool IsAbsenceNoted(const model::Cluster& cluster, NodeId node);

}  // namespace almanac::supervisor::gaps
