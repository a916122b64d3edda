// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Updates the replicated record of each shard (model::ShardNote): whether it has been written, has
// lost all its copies, or has got its files back. Recording the written shards reveals a loss even
// if it happens while no meta server runs. The same entry commits the census's review of the copies
// (census/copy_review.h).
//
// Layer: server/shards. No I/O. It visits every shard group, so call it on a worker thread.
#pragma once

#include <map>

#include <vector>
#include "base/clock.h"
#include "model/commands.h"
#include "server/census/census_report.h"

namespace almanac::server {

struct LedgerChanges {
  /// Commit them in order, and stop at a failure. There is at most one from level kDoubts on.
  std::vector<model::Command> commands;
  bool needs_statistics = false;  ///< A decision needs fresh statistics from the data nodes.
};

/// Thread-compatible. The verifier creates a new one for each term in which it leads.
class ShardLedger {
 public:
  /// `cluster` is at least as new as the report.
  [[nodiscard]] LedgerChanges Review(const model::Cluster& cluster, const CensusReport& report,
                                     Instant now);
  /// Whether Review() may decide otherwise later, even if no listing changes.
  [[nodiscard]] bool is_waiting() const { return !waiting_since_.empty(); }

 private:
  std::map<ShardId, Instant> waiting_since_;  ///< Shards whose decision waits for statistics.
};

}  // namespace almanac::server
