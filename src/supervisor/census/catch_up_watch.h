// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the copies that lack the newest points: those of a node that has returned and still waits
// for hinted handoff, those with a stalled queue, and those whose writes fail.
//
// It compares the observations with the record of absences (model/conditions/absence.h), and the
// leader acts on the result at once. The ledger commits it. Below Absence::kLevel nothing is
// committed, and the whole record lives here.
//
// Layer: supervisor/census. No I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "model/conditions/absence.h"
#include "model/conditions/observations.h"
#include "supervisor/census/absence_sightings.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// After this time, a node that is still catching up gets clients again, so that a rolling restart
/// cannot wait forever. The status continues to warn about the node. The time for which a sender
/// had already been away when the node left counts too, so a restart does not renew the wait.
inline constexpr std::chrono::minutes kCatchUpMax{10};
/// A node that leaves again within this time of its return is flapping. After kFlapsRecorded such
/// absences in a row, its record stays "away", and it counts as catching up, until it has been back
/// for this time.
inline constexpr std::chrono::seconds kSteadyAfter{5};
inline constexpr int kFlapsRecorded = 3;

/// Returns whether the node is catching up, and kCatchUpMax has not passed.
[[nodiscard]] bool IsHeldForCatchUp(const DataNodeReport& node, Instant now);
/// The same by the records alone; `noted` has those of the senders. It also holds while the node is
/// away.
[[nodiscard]] bool IsHeldForCatchUp(const model::Absence& record, const model::Observations& noted,
                                    WallTime now);
/// Whether the debt's sender, or any sender, may still hold points of that shard.
[[nodiscard]] bool Covers(const model::Debt& debt, ShardId shard);
[[nodiscard]] bool IsOwed(const model::Absence& record, ShardId shard);
/// Whether the node returned lately under another leader, which could not record what it was owed.
/// The leader then takes any queue for it for a debt.
[[nodiscard]] bool HasUnrecordableReturn(const CensusReport& report, const DataNodeReport& node);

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
    std::set<NodeId> guessed{};  ///< The senders to read because of HasUnrecordableReturn().
  };
  class Review;

  std::map<NodeId, Account> accounts_;
};

}  // namespace almanac::supervisor
