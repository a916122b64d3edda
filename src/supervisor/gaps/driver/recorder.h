// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Records the deletes that gateways report, the nodes' times, and each gap that a failure opens.
//
// Layer: supervisor/gaps/driver. Blocking: for worker threads.
#pragma once

#include <map>

#include "supervisor/gaps/environment.h"
#include "supervisor/gaps/node_times.h"
#include "supervisor/gaps/results/failed_runs.h"
#include "supervisor/gaps/results/rerun_query.h"

namespace almanac::supervisor::gaps {

/// Thread-compatible.
class Recorder {
 public:
  /// `env` must outlive it.
  explicit Recorder(const GapEnvironment& env) : env_(env) {}

  /// Call it a few times a second. `term` is null on a follower.
  void Update(store::LeaderTerm* term);

 private:
  struct TermState;

  void AddQueries(const model::Cluster& cluster, TermState& state, model::NoteGaps* changes) const;
  void AddFailedRuns(const model::Cluster& cluster, const CensusReport& report, FailedRuns& failed,
                     TermState& state, model::NoteGaps* changes);
  void AddExposure(const model::Cluster& cluster, const CensusReport& report,
                   const std::set<NodeId>& shaken, TermState& state, model::NoteGaps* changes);

  const GapEnvironment& env_;
  /// It outlives a term, because the next leader must know when a node was last running.
  std::map<NodeId, LastHeard> heard_;
  CatalogCache catalog_;
};

}  // namespace almanac::supervisor::gaps
