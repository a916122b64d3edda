// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides when a tie-breaker that leads transfers its leadership, and to which voter.
//
// Layer: server/failover. Pure: time is an argument.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <vector>

#include "base/clock.h"
#include "consensus/types.h"

namespace almanac::server {

/// What a voter reports to a tie-breaker that looks for a successor.
struct Candidacy {
  bool is_willing = false;     ///< It is neither a tie-breaker nor stopping.
  std::set<RaftId> reaches{};  ///< The voters in question whose Raft ports it has just reached.
};

/// The other voters that the leader hears.
[[nodiscard]] std::set<RaftId> HeardVoters(const consensus::MemberStatus& raft);

/// The voters that can replace the leader without the loss of a follower, the best first. `commit`
/// is the commit index from before the voters were asked, and `raft` the status afterwards.
[[nodiscard]] std::vector<RaftId> FindSuccessors(const consensus::MemberStatus& raft,
                                                 LogIndex commit,
                                                 const std::map<RaftId, Candidacy>& reports);

/// A transfer pauses the writes. So each one doubles the wait for the next, whether it fails or the
/// leadership comes back, until other servers have led for kLasting. Thread-compatible.
class HandoverPace {
 public:
  /// Before each search. A new leader needs this long to hear every voter that it can reach.
  static constexpr Duration kSearchPause = std::chrono::seconds(2);
  static constexpr Duration kBackOffMax = std::chrono::minutes(5);
  static constexpr Duration kLasting = std::chrono::minutes(1);

  /// Call at each tick. Returns whether a search for a successor begins; End() must then follow.
  [[nodiscard]] bool Begin(const consensus::Leadership& leadership, Instant now);
  void End(bool has_tried_transfer, Instant now);

 private:
  Term term_;  ///< The last in which this server led.
  Instant led_at_{};
  Instant next_search_{};
  Duration back_off_ = kSearchPause;
  bool is_searching_ = false;
};

}  // namespace almanac::server
