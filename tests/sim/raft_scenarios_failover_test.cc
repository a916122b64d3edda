// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Elections after a leader's port has closed, and elections with a tie-breaker.
//
// Layer: tests/sim.
#include <algorithm>

#include <gtest/gtest.h>

#include "scenario.h"

namespace almanac::testing::sim {
namespace {

constexpr std::uint64_t kFailoverSeeds = 40;

/// A group with the server's default timing, led by member 2.
struct Failing : Scenario {
  static MemberOptions Options(const std::set<RaftId>& tie_breakers) {
    MemberOptions options;
    options.tick = milliseconds(50);
    options.tie_breakers = tie_breakers;
    return options;
  }
  Failing(std::uint64_t seed, std::uint64_t voters, const std::set<RaftId>& tie_breakers = {})
      : Scenario(seed, Options(tie_breakers)) {
    (void)Boot(voters);
    Lead(kTwo);
    RunFor(milliseconds(200 + world.random().Below(1000)));
    term = status(kTwo).leadership.term;
  }
  /// The delay is that of the transport's first new connection.
  void ClosePortFor(const std::vector<RaftId>& members) {
    for (const RaftId at : members)
      group.ReportGone(at, kTwo, milliseconds(10 + world.random().Below(10)));
  }
  void KillLeader() {
    group.Crash(kTwo);
    ClosePortFor(group.ids_up());
  }
  void LeaveBehind(RaftId id) {
    Drop([id](const RaftMessage& m) {
      return m.to == id && m.from == kTwo && m.type == RaftMessageType::kAppend;
    });
    group.Propose(kTwo);
    RunFor(milliseconds(20));
  }
  [[nodiscard]] bool HasSuccessorWithin(Duration time) {
    return group.WaitFor(
        [this] { return group.Leader() != kTwo && group.WaitForLeader({}) != RaftId(); }, time);
  }

  Term term;
};

TEST(FastFailover, AKilledLeaderIsReplacedInOneEarlyElection) {
  for (std::uint64_t seed = 1; seed <= kFailoverSeeds; ++seed) {
    Failing s(seed, seed % 2 == 0 ? 3 : 5);
    if (seed % 3 == 0) s.LeaveBehind(kOne);
    s.KillLeader();
    ASSERT_TRUE(s.HasSuccessorWithin(milliseconds(150))) << "seed " << seed;
    s.RunFor(seconds(2));
    EXPECT_EQ(s.status(kOne).leadership.term, s.term.Next()) << "seed " << seed;
    EXPECT_TRUE(s.is_clean()) << s.Report();
  }
}

TEST(FastFailover, PreVotesThatCrossOnALongLinkSplitNoVote) {
  for (std::uint64_t seed = 1; seed <= kFailoverSeeds; ++seed) {
    Failing s(seed, seed % 2 == 0 ? 3 : 5);
    s.world.network().faults() = {.delay_min = milliseconds(80), .delay_max = milliseconds(80)};
    s.KillLeader();
    ASSERT_TRUE(s.HasSuccessorWithin(milliseconds(800))) << "seed " << seed;
    EXPECT_EQ(s.status(kOne).leadership.term, s.term.Next()) << "seed " << seed;
  }
}

TEST(FastFailover, AMinorityWithWrongEvidenceDeposesNoLeader) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    const std::vector<RaftId> misled = seed % 2 == 0 ? std::vector{kOne} : std::vector{kOne, kFour};
    Failing s(seed, 2 * misled.size() + 1);
    s.world.network().faults().loss = 0.05;
    for (int round = 0; round < 10; ++round) {
      for (const RaftId id : misled) s.world.network().CutBoth(id.value(), kTwo.value());
      s.ClosePortFor(misled);
      s.RunFor(milliseconds(30 + s.world.random().Below(2000)));
      EXPECT_EQ(s.status(kOne).leadership.leader, RaftId());
      s.world.network().HealAll();
      ASSERT_TRUE(
          s.group.WaitFor([&] { return s.status(kOne).leadership.leader == kTwo; }, seconds(1)));
    }
    for (const RaftId id : s.group.ids()) EXPECT_EQ(s.status(id).leadership.term, s.term);
  }
}

TEST(FastFailover, AFollowersExitChangesNothing) {
  Failing s(1, 3);
  const consensus::Leadership before = s.status(kOne).leadership;
  s.group.member(kOne).core().OnPeerGone(kThree);
  s.group.member(kTwo).core().OnPeerGone(kThree);
  EXPECT_EQ(s.status(kOne).leadership, before);
  EXPECT_TRUE(s.status(kTwo).leadership.is_serving);
}

/// Member 3 stands for a voter behind a proxy, or of an earlier release.
TEST(FastFailover, WithoutAMajorityOfWitnessesTheAttemptsEndAndTheTimersApply) {
  Failing s(1, 3);
  const auto before = s.group.member(kOne).disk().hard_state;
  s.Hold(
      [](const RaftMessage& m) { return m.type == RaftMessageType::kPreVote && m.to == kThree; });
  s.group.Crash(kTwo);
  s.ClosePortFor({kOne});
  EXPECT_FALSE(s.HasSuccessorWithin(milliseconds(800)));
  EXPECT_EQ(s.held.size(), 8U);
  EXPECT_EQ(s.group.member(kOne).disk().hard_state.term, before.term);
  EXPECT_EQ(s.group.member(kOne).disk().hard_state.vote, before.vote);
  EXPECT_TRUE(s.HasSuccessorWithin(milliseconds(750)));
}

TEST(FastFailover, ALivingLeaderBehindAFirewallConfirmsNothingBesideItsSuccessor) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Failing s(seed, 3);
    s.group.Isolate(kTwo, true);
    s.ClosePortFor({kOne, kThree});
    ASSERT_TRUE(s.HasSuccessorWithin(milliseconds(150)));
    s.group.Propose(s.group.Leader());
    s.RunFor(milliseconds(20));
    ASSERT_TRUE(s.status(kTwo).leadership.is_serving);
    s.group.Propose(kTwo);
    s.group.Read(kTwo);
    s.RunFor(seconds(2));
    EXPECT_FALSE(s.status(kTwo).leadership.is_serving);
    EXPECT_EQ(s.group.proposals().ok, 1U);
    EXPECT_EQ(s.group.reads().ok, 0U);
    EXPECT_TRUE(s.group.Converge() && s.is_clean()) << s.Report();
  }
}

TEST(TieBreaker, VotesButLetsAnotherVoterWin) {
  for (std::uint64_t seed = 1; seed <= kFailoverSeeds; ++seed) {
    Failing s(seed, 3, {kOne});
    s.KillLeader();
    EXPECT_EQ(s.group.WaitForLeader(milliseconds(150)), kThree) << "seed " << seed;
  }
}

TEST(TieBreaker, SitsOutTheFirstElectionAfterASilentFailure) {
  for (std::uint64_t seed = 1; seed <= kFailoverSeeds; ++seed) {
    Failing s(seed, 3, {kOne});
    s.Hold([](const RaftMessage& m) { return m.type == RaftMessageType::kPreVote; });
    s.group.Crash(kTwo);
    s.RunFor(milliseconds(1800));
    EXPECT_FALSE(s.held.empty());
    EXPECT_EQ(std::ranges::count(s.held, kOne, &HeldMessage::from), 0) << "seed " << seed;
  }
}

TEST(TieBreaker, WinsIfItHasTheOnlyCurrentLog) {
  for (const bool is_silent : {false, true}) {
    Failing s(1, 3, {kOne});
    s.LeaveBehind(kThree);
    is_silent ? s.group.Crash(kTwo) : s.KillLeader();
    EXPECT_EQ(s.group.WaitForLeader(milliseconds(is_silent ? 2600 : 600)), kOne);
    EXPECT_TRUE(s.group.Converge() && s.is_clean()) << s.Report();
  }
}

TEST(TieBreaker, IsTheLastChoiceOfATransfer) {
  for (const RaftId expected : {kThree, kOne}) {
    Failing s(1, 3, {kOne});
    if (expected == kOne) s.group.Crash(kThree);
    s.RunFor(seconds(2));
    s.group.Propose(kTwo);
    s.RunFor(milliseconds(20));
    s.group.Transfer(kTwo, RaftId());
    ASSERT_TRUE(s.HasSuccessorWithin(milliseconds(100)));
    EXPECT_EQ(s.group.Leader(), expected);
  }
}

}  // namespace
}  // namespace almanac::testing::sim
