// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What must hold in a replicated group at every moment, whatever fails.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "base/digest.h"
#include "consensus/consensus.h"
#include "consensus/raft/log_storage.h"
#include "consensus/state_machine.h"
#include "consensus/types.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

/// Hears of everything, and tells the world what must not be:
///  - one leader in a term. A sole voter elects itself in memory, and a crash before its write may
///  make it lead the same
///    term again: that is no second leader as long as the first told nobody, so a life counts from
///    its first message or acknowledgement as a leader;
///  - an entry is known by (index, term): all logs that have it have the same bytes (log matching);
///  - committed entries are the same everywhere, and stay;
///  - the same index gives the same state and the same configuration, which is sane;
///  - what was acknowledged is committed with these bytes;
///  - a barrier completes only where all that was acknowledged before it was asked for is applied.
///
/// Thread-compatible.
class GroupChecker {
 public:
  explicit GroupChecker(SimWorld& world) : world_(world) {}

  /// `life` tells lives of one member apart.
  void OnLeader(RaftId member, std::uint64_t life, Term term);
  /// Something left `member` that only a leader of `term` says.
  void OnLeaderHeard(RaftId member, std::uint64_t life, Term term);
  void OnEntry(RaftId member, const consensus::raft::StoredEntry& entry);
  void OnCommitted(RaftId member, const consensus::raft::StoredEntry& entry);
  void OnApplied(RaftId member, const consensus::CommittedEntry& entry, Digest state);
  /// A snapshot at `index` was restored: the state after the last command up to it.
  void OnRestored(RaftId member, LogIndex index, Digest state);
  void OnConfiguration(RaftId member, LogIndex index,
                       const consensus::Configuration& configuration);
  void OnAcknowledged(RaftId member, std::uint64_t life, consensus::Ordered at,
                      std::string_view payload);
  /// To remember when a barrier is asked for.
  [[nodiscard]] LogIndex acknowledged_max() const { return acknowledged_max_; }
  void OnBarrier(RaftId member, LogIndex acknowledged_before, LogIndex applied);
  /// At the end: every acknowledged entry is among the committed ones.
  void CheckNothingLost();

  [[nodiscard]] std::uint64_t elections() const { return leaders_.size(); }
  [[nodiscard]] std::uint64_t configurations() const { return configurations_.size(); }

 private:
  struct Known {
    Term term;
    Digest bytes;
    friend bool operator==(const Known&, const Known&) = default;
  };

  void CheckCommitted(RaftId member, LogIndex index, const Known& known);

  SimWorld& world_;
  struct Leader {
    RaftId member;
    std::uint64_t life;
    bool is_heard = false;
  };
  std::map<Term, Leader> leaders_;
  std::map<std::pair<LogIndex, Term>, Digest> entries_;
  std::map<LogIndex, Known> committed_;
  std::map<LogIndex, Digest> states_;
  std::map<LogIndex, consensus::Configuration> configurations_;
  std::map<LogIndex, Known> acknowledged_;
  LogIndex acknowledged_max_;
};

}  // namespace almanac::testing::sim
