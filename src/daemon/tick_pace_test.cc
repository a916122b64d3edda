// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/tick_pace.h"

#include <gtest/gtest.h>

#include <functional>

namespace almanac::apps {
namespace {

using Standing = TickPace::Standing;

constexpr Instant kStart = Instant() + std::chrono::hours(1);
constexpr Instant kSettled = kStart + TickPace::kSettledAfter;

Standing Follower() {
  Standing standing;
  standing.identity.state = store::NodeState::kMember;
  standing.leadership = {consensus::Role::kFollower, Term(2), RaftId(1), false};
  standing.configuration.voters = {RaftId(1), RaftId(2), RaftId(3)};
  return standing;
}

TEST(TickPace, IsCalmOnceNothingHasChangedForAWhile) {
  TickPace pace;
  EXPECT_EQ(pace.PauseAfter(Follower(), kStart), TickPace::kBrisk);
  EXPECT_EQ(pace.PauseAfter(Follower(), kSettled - Duration(1)), TickPace::kBrisk);
  EXPECT_EQ(pace.PauseAfter(Follower(), kSettled), TickPace::kCalm);
}

TEST(TickPace, IsNeverCalmWithoutALeader) {
  Standing alone = Follower();
  alone.leadership.leader = RaftId();
  TickPace pace;
  EXPECT_EQ(pace.PauseAfter(alone, kStart), TickPace::kBrisk);
  EXPECT_EQ(pace.PauseAfter(alone, kStart + std::chrono::hours(1)), TickPace::kBrisk);
}

TEST(TickPace, IsBriskAgainAfterEachKindOfChange) {
  const std::function<void(Standing&)> changes[] = {
      [](Standing& standing) { standing.leadership.leader = RaftId(3); },
      [](Standing& standing) { standing.configuration.learners = {RaftId(4)}; },
      [](Standing& standing) { standing.identity.state = store::NodeState::kRemoved; },
  };
  for (const auto& change : changes) {
    TickPace pace;
    (void)pace.PauseAfter(Follower(), kStart);
    ASSERT_EQ(pace.PauseAfter(Follower(), kSettled), TickPace::kCalm);
    Standing changed = Follower();
    change(changed);
    EXPECT_EQ(pace.PauseAfter(changed, kSettled + TickPace::kCalm), TickPace::kBrisk);
    EXPECT_EQ(pace.PauseAfter(changed, kSettled + 2 * TickPace::kCalm), TickPace::kBrisk);
  }
}

}  // namespace
}  // namespace almanac::apps
