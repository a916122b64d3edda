// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Updates the replicated record of each shard (model::ShardNote): whether it has been written, has
// lost all its copies, or has got its files back. Recording the written shards reveals a loss even
// if it happens while no meta server runs.
//
// Layer: server/shards. No I/O. It visits every shard group, so call it on a worker thread.
#pragma once

#include <map>

#include "base/clock.h"
#include "model/conditions/observation_commands.h"
#include "server/census/census_report.h"

namespace almanac::server {

struct LedgerChanges {
  model::NoteShards command;
  bool needs_statistics = false;  ///< A decision needs fresh statistics from the data nodes.
};

/// Thread-compatible. The verifier creates a new one for each term in which it leads.
class ShardLedger {
 public:
  /// If `verifies` is false, dropped handoff is not recorded, because only verification can clear
  /// that record.
  explicit ShardLedger(bool verifies) : verifies_(verifies) {}

  /// `cluster` is at least as new as the report.
  [[nodiscard]] LedgerChanges Review(const model::Cluster& cluster, const CensusReport& report,
                                     Instant now);
  /// Whether Review() may decide otherwise later, even if no listing changes.
  [[nodiscard]] bool is_waiting() const { return !waiting_since_.empty(); }

 private:
  bool verifies_;
  std::map<ShardId, Instant> waiting_since_;  ///< Shards whose decision waits for statistics.
};

}  // namespace almanac::server
