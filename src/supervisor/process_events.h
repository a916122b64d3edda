// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides when a data node's restart, or its failed continuous queries, become an event.
//
// Layer: supervisor. No I/O.
//
// A restart is what census/presence.h counts as one. A node never repeats a failed run of a
// continuous query, and its statistics show only the number of such runs since its start. The
// replicated model::NotedProcess tells a new leader what the earlier ones have reported.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "model/conditions/observation_commands.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// A query that always fails causes one event in this time. The next event covers later failures.
inline constexpr Duration kBetweenGapEvents = std::chrono::minutes(10);

/// Each term of leadership has its own. Thread-compatible.
class ProcessEvents {
 public:
  /// The commands that are due. `report` is the leader's, and `cluster` is the present state.
  [[nodiscard]] std::vector<model::NoteProcess> Plan(const model::Cluster& cluster,
                                                     const CensusReport& report);
  /// Call it when a command of the last plan is committed. Otherwise the next plan repeats it.
  void Confirm(const model::NoteProcess& command);

 private:
  struct Followed {
    std::uint64_t restarts = 0;  ///< The last value of Presence::restarts.
    bool owes_restart = false;
    bool owes_gap = false;
    /// Every failed run that began before this time has an event. Unix nanoseconds.
    std::optional<std::int64_t> reported_until;

    void CountFailures(const model::Cluster& cluster, const NodeActivity& activity,
                       const model::NotedProcess& noted);
  };

  std::map<NodeId, Followed> nodes_;
};

}  // namespace almanac::supervisor
