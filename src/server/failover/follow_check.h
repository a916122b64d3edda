// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides whether this server still receives the cluster's changes. If it does not, it must not
// hold the polls of data nodes, which have no timeout and try another server only after an error.
//
// Layer: server/failover. Pure: time is an argument.
#pragma once

#include <chrono>
#include <optional>
#include <string_view>

#include "base/clock.h"
#include "base/strong_id.h"

namespace almanac::server {

enum class Following {
  kYes,
  kDiskFailing,
  kNoLeader,
  /// Raft reports no fault, but this server cannot confirm that it has the leader's Index. A cut in
  /// one direction looks like this.
  kUnconfirmed,
};

/// The reason as a clause for logs and error messages.
[[nodiscard]] std::string_view Describe(Following following);

struct FollowFacts {
  bool has_peers = false;  ///< A server without peers cannot miss a change.
  bool has_leader = false;
  bool is_disk_failing = false;
  bool is_polled = false;  ///< A data node's poll is held here.
  MetaIndex index;
};

/// Thread-compatible.
class FollowCheck {
 public:
  /// Longer than an ordinary election.
  static constexpr Duration kLeaderlessMax = std::chrono::seconds(2);
  static constexpr Duration kAskInterval = std::chrono::seconds(2);
  static constexpr Duration kUnconfirmedMax = std::chrono::seconds(5);

  struct Step {
    Following following = Following::kYes;
    /// Ask the leader for its Index, and pass the result to Hear().
    bool asks_leader = false;
  };

  [[nodiscard]] Step Next(const FollowFacts& facts, Instant now);
  /// `index` is empty if the leader did not answer.
  void Hear(std::optional<MetaIndex> index);

 private:
  [[nodiscard]] Following Judge(const FollowFacts& facts, Instant now) const;

  Following following_ = Following::kYes;
  Instant leader_seen_{};
  Instant confirmed_at_{};  ///< This server has all that was committed before this time.
  Instant asked_at_{};
  bool is_asking_ = false;
  std::optional<MetaIndex> target_;  ///< The leader's last answer, until this server reaches it.
};

}  // namespace almanac::server
