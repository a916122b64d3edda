// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The vocabulary of replication, free of any engine: roles, configurations, members and their
// progress.
//
// Layer: consensus. Plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong_id.h"

namespace almanac::consensus {

enum class Role { kFollower, kPreCandidate, kCandidate, kLeader };

/// Who leads, as this member knows it. May be stale: a hint, never a permission.
struct Leadership {
  Role role = Role::kFollower;
  Term term;
  RaftId leader;  ///< 0: unknown.
  /// This member leads and has committed an entry of its own term: it may serve proposals and
  /// barriers.
  bool is_serving = false;
  friend bool operator==(const Leadership&, const Leadership&) = default;
};

/// The Raft configuration. Every list is sorted ascending; outgoing voters are there only while
/// joint.
struct Configuration {
  std::vector<RaftId> voters;
  std::vector<RaftId> learners;
  std::vector<RaftId> voters_outgoing;
  std::vector<RaftId> learners_next;
  bool auto_leave = false;

  [[nodiscard]] bool is_joint() const { return !voters_outgoing.empty(); }
  [[nodiscard]] bool HasVoter(RaftId id) const;
  /// Voter, learner, or voter of the outgoing half.
  [[nodiscard]] bool Contains(RaftId id) const;
  /// Exactly {id} votes, and nobody else belongs to it.
  [[nodiscard]] bool IsExactly(RaftId id) const;
  friend bool operator==(const Configuration&, const Configuration&) = default;
};

/// How far one peer is, as the leader knows it.
struct PeerProgress {
  RaftId id;
  LogIndex matched;
  bool is_learner = false;
  bool is_active = false;  ///< Heard from within the last election timeout.
  bool needs_snapshot = false;
  bool is_tie_breaker = false;
};

/// Whether an automatic transfer of leadership should prefer the voter `one` to `other`: an active
/// voter first, a tie-breaker last among those, and otherwise the longer log.
[[nodiscard]] bool IsBetterSuccessor(const PeerProgress& one, const PeerProgress& other);

/// A consistent view of one member, for status pages and metrics.
struct MemberStatus {
  RaftId self;
  Leadership leadership;
  LogIndex commit;
  LogIndex applied;
  LogIndex persisted;
  LogIndex first_index;
  LogIndex last_index;
  LogIndex snapshot_index;
  std::uint64_t log_bytes = 0;
  /// The disk is full or hangs: this member neither sends nor hears, and refuses, until its writes
  /// go through.
  bool is_disk_stalled = false;
  /// Of the two: it is full.
  bool is_disk_full = false;
  /// The disk is too full for the state that a leader sends: this member goes on hearing, and stays
  /// behind.
  bool lacks_room_for_snapshot = false;
  Configuration configuration;
  std::vector<PeerProgress> peers;  ///< On the leader only, sorted by id.
  /// The commit index of one to two election timeouts ago.
  std::optional<LogIndex> earlier_commit{};

  /// A peer that has this entry keeps up. Under steady writes, a distant peer never has `commit`.
  [[nodiscard]] LogIndex catch_up_index() const { return earlier_commit.value_or(commit); }
};

}  // namespace almanac::consensus
