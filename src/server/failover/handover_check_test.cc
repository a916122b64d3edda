// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/failover/handover_check.h"

#include <gtest/gtest.h>

#include "server/failover/clock_check.h"

namespace almanac::server {
namespace {

/// Server 3 is the tie-breaker, and leads.
struct SuccessorsTest : ::testing::Test {
  SuccessorsTest() {
    raft.self = RaftId(3);
    for (std::uint64_t id = 1; id <= 3; ++id) {
      raft.peers.push_back({.id = RaftId(id), .matched = LogIndex(10 + id), .is_active = true});
      if (id < 3) reports[RaftId(id)] = {true, {RaftId(1), RaftId(2)}};
    }
  }
  [[nodiscard]] std::string Find(std::uint64_t commit = 10) const {
    std::string ids;
    for (const RaftId id : FindSuccessors(raft, LogIndex(commit), reports))
      ids += std::to_string(id.value());
    return ids;
  }

  consensus::MemberStatus raft;
  std::map<RaftId, Candidacy> reports;
};

TEST_F(SuccessorsTest, AreWillingVotersThatHaveCaughtUp) {
  EXPECT_EQ(Find(), "21");
  EXPECT_EQ(Find(12), "2");
  reports[RaftId(2)].is_willing = false;
  EXPECT_EQ(Find(), "1");
  reports.erase(RaftId(2));
  EXPECT_EQ(Find(), "1");
  raft.peers[0].is_learner = true;
  EXPECT_EQ(Find(), "");
}

TEST_F(SuccessorsTest, ACutInOneDirectionCountsWhileTheLeaderHearsBothEnds) {
  reports[RaftId(1)].reaches.erase(RaftId(2));
  EXPECT_EQ(Find(), "");
  raft.peers[1].is_active = false;
  EXPECT_EQ(Find(), "1");
}

TEST(SoundServers, AgreeWithTheDataNodesOrElseWithMostServers) {
  using Names = std::set<std::string>;
  const Duration hour = std::chrono::hours(1);
  const std::vector<ServerClock> servers{
      {"behind", -hour, true}, {"right", {}, true}, {"stopping", {}, false}};
  EXPECT_EQ(FindSoundServers(servers, {}), Names{"right"});
  EXPECT_EQ(FindSoundServers(servers, {-hour}), Names{"behind"});
  EXPECT_EQ(FindSoundServers(servers, {hour}), (Names{"behind", "right"}));
}

struct HandoverPaceTest : ::testing::Test {
  int SecondsUntilSearch(bool tries_transfer) {
    int waited = 0;
    for (; waited < 1000 && !pace.Begin(leading, now); ++waited) now += std::chrono::seconds(1);
    EXPECT_FALSE(pace.Begin(leading, now)) << "one search at a time";
    pace.End(tries_transfer, now);
    return waited;
  }

  HandoverPace pace;
  consensus::Leadership leading{consensus::Role::kLeader, Term(2), RaftId(3), true};
  Instant now = Instant() + std::chrono::hours(1);
};

TEST_F(HandoverPaceTest, OnlyTransfersBackOff) {
  EXPECT_FALSE(pace.Begin({}, now));
  for (int i = 0; i < 5; ++i) EXPECT_EQ(SecondsUntilSearch(false), 2);
  for (const int wait : {2, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300})
    EXPECT_EQ(SecondsUntilSearch(true), wait);
}

TEST_F(HandoverPaceTest, LeadershipThatComesBackCountsAsAFailure) {
  for (const int wait : {2, 2, 4, 8, 16, 32, 64}) {
    EXPECT_EQ(SecondsUntilSearch(true), wait);
    leading.term = Term(leading.term.value() + 2);
  }
  now += HandoverPace::kLasting;
  for (const int wait : {2, 2, 4}) EXPECT_EQ(SecondsUntilSearch(true), wait);
}

}  // namespace
}  // namespace almanac::server
