// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the copies that lack the newest points: those of a node that has returned and still waits
// for hinted handoff, those with a stalled queue, and those whose writes fail.
//
// It compares the observations with the record of absences (model/conditions/absence.h), and the
// leader acts on the result at once. The ledger commits it.
//
// Layer: supervisor/losses. No I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "model/conditions/absence.h"
#include "model/conditions/observations.h"
#include "supervisor/census/census_report.h"
#include "supervisor/losses/absence_sightings.h"

namespace almanac::supervisor {

/// A node that leaves again within this time of its return is flapping. After kFlapsRecorded such
/// absences in a row, its record stays "away", and it counts as catching up, until it has been back
/// for this time.
inline constexpr std::chrono::seconds kSteadyAfter{5};
inline constexpr int kFlapsRecorded = 3;

/// Whether the records alone hold a node back from clients; `noted` has those of the senders. It
/// also holds while the node is away.
[[nodiscard]] bool IsHeldForCatchUp(const model::Absence& record, const model::Observations& noted,
                                    WallTime now);
/// Whether the debt's sender, or any sender, may still hold points of that shard.
[[nodiscard]] bool Covers(const model::Debt& debt, ShardId shard);
[[nodiscard]] bool IsOwed(const model::Absence& record, ShardId shard);

/// For a leader that reads no statistics, and so can close no debt: returns the records without
/// the debts that an earlier leader has left.
[[nodiscard]] std::vector<model::Absence> WithoutDebts(const model::Cluster& cluster);

/// Thread-compatible. The leader keeps one for its term, and a follower uses one for each report.
class CatchUpWatch {
 public:
  /// Sets the report's `absences`, and `is_catching_up`, `awaits_queues`, `behind`, `backlog`,
  /// `owed_since` and `silent_senders` of each node. It may add to `missed_writes`.
  void Fill(CensusReport* report, const AbsenceSightings& sightings);

 private:
  /// The hinted handoff that one sender had queued for a node when the leader first read it.
  struct HandoffBacklog {
    Instant read_at;
    /// For each shard, the value that its queue's `bytes_read` will reach once the backlog is
    /// delivered.
    std::map<ShardId, std::uint64_t> goals{};
  };
  /// The record of one node as this server would commit it, and what it takes to close the debts.
  struct Account {
    model::Absence record;
    Instant returned_at{};         ///< Only a later reading of a sender counts.
    Instant held_since{};          ///< The return, even if it was before this term.
    bool has_seen_return = false;  ///< The record's return is from this term.
    /// The node's own statistics show whether it has created a lost copy again.
    bool awaits_own_reading = false;
    int flaps = 0;
    Instant flaps_since{};
    std::map<NodeId, HandoffBacklog> backlogs{};  ///< By sender.
    std::set<NodeId> silent{};  ///< The senders that have been away or unreadable since the return.
  };
  class Review;

  std::map<NodeId, Account> accounts_;
};

}  // namespace almanac::supervisor
