// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How often a node looks around: often while its place in the group changes, seldom once that has
// settled.
//
// Layer: apps. Pure: no clock.
#pragma once

#include <chrono>
#include <utility>

#include "base/clock.h"
#include "consensus/types.h"
#include "store/node_file.h"

namespace almanac::apps {

/// A start, a join, an election and a removal go on step by step, each step found by a tick. In a
/// group that has settled, ticks find nothing, and waking for them is a third of what it costs.
/// See decision 0028. Thread-compatible.
class TickPace {
 public:
  static constexpr Duration kBrisk = std::chrono::milliseconds(50);
  /// Also how late the first step of a change is found, and a proposal without an outcome.
  static constexpr Duration kCalm = std::chrono::milliseconds(250);
  static constexpr Duration kSettledAfter = std::chrono::seconds(1);

  /// A node's place in its group.
  struct Standing {
    store::NodeIdentity identity;
    consensus::Leadership leadership;
    consensus::Configuration configuration;
    friend bool operator==(const Standing&, const Standing&) = default;
  };

  /// At each tick: the longest pause until the next one.
  [[nodiscard]] Duration PauseAfter(Standing standing, Instant now) {
    if (standing != standing_ || standing.leadership.leader == RaftId()) unsettled_at_ = now;
    standing_ = std::move(standing);
    return now - unsettled_at_ < kSettledAfter ? kBrisk : kCalm;
  }

 private:
  Standing standing_;
  Instant unsettled_at_{};  ///< When it last had no leader, or another standing than before.
};

}  // namespace almanac::apps
