// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps the replicated notes on shards current: which have been written, which have lost all their
// copies, and whose files have returned. Noting the written ones reveals a loss that happens while
// no server runs.
//
// Layer: server/shards. No I/O. A pass over all groups: for worker threads.
#pragma once

#include <map>

#include "base/clock.h"
#include "model/observation_commands.h"
#include "server/census/census_report.h"

namespace almanac::server {

struct LedgerChanges {
  model::NoteShards command;
  bool needs_statistics = false;  ///< A decision waits for them.
};

/// Thread-compatible. The verifier creates a new one for each term in which it leads.
class ShardLedger {
 public:
  /// Without verification, dropped handoff is not noted, because only a comparison clears the note.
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
