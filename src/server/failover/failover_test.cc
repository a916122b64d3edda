// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "server/failover/clock_check.h"
#include "server/failover/data_node_requests.h"
#include "server/failover/disk_check.h"
#include "server/failover/follow_check.h"
#include "server/failover/order_check.h"

namespace almanac::server {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr milliseconds kTick{250};

struct FollowCheckTest : ::testing::Test {
  FollowCheckTest() { Run(kTick); }

  /// Ticks for `span`. The leader answers at once with `leader_index`.
  Following Run(Duration span) {
    FollowCheck::Step step;
    for (const Instant end = now + span; now < end; now += kTick) {
      step = check.Next(facts, now);
      if (!step.asks_leader) continue;
      ++questions;
      check.Hear(leader_index);
    }
    return step.following;
  }

  FollowCheck check;
  FollowFacts facts{.has_peers = true, .has_leader = true, .index = MetaIndex(7)};
  std::optional<MetaIndex> leader_index = MetaIndex(7);
  Instant now = Instant() + seconds(100);
  int questions = 0;
};

TEST_F(FollowCheckTest, AsksTheLeaderOnlyWhileADataNodePolls) {
  EXPECT_EQ(Run(seconds(60)), Following::kYes);
  EXPECT_EQ(questions, 0);
  facts.is_polled = true;
  EXPECT_EQ(Run(seconds(60)), Following::kYes);
  EXPECT_EQ(questions, 30);
}

TEST_F(FollowCheckTest, OutlastsAnElectionButNotALongerOutage) {
  facts.is_polled = true;
  facts.has_leader = false;
  leader_index.reset();
  EXPECT_EQ(Run(milliseconds(1500)), Following::kYes);
  EXPECT_EQ(Run(seconds(1)), Following::kNoLeader);
  EXPECT_EQ(Run(seconds(20)), Following::kNoLeader);
  facts.has_leader = true;
  EXPECT_EQ(Run(kTick), Following::kYes);
}

TEST_F(FollowCheckTest, AFailingDiskCountsAtOnceUnlessThereIsNoOtherServer) {
  facts.is_disk_failing = true;
  EXPECT_EQ(Run(kTick), Following::kDiskFailing);
  facts.has_peers = false;
  facts.has_leader = false;
  EXPECT_EQ(Run(seconds(10)), Following::kYes);
}

TEST_F(FollowCheckTest, StaysUnconfirmedWithoutPollsUntilItCatchesUp) {
  facts.is_polled = true;
  leader_index = MetaIndex(8);
  EXPECT_EQ(Run(seconds(4)), Following::kYes);
  EXPECT_EQ(Run(seconds(1)), Following::kUnconfirmed);
  facts.is_polled = false;
  EXPECT_EQ(Run(seconds(60)), Following::kUnconfirmed);
  facts.index = MetaIndex(8);
  EXPECT_EQ(Run(2 * kTick), Following::kYes);
}

TEST_F(FollowCheckTest, ALeaderThatNeverAnswersConfirmsNothing) {
  facts.is_polled = true;
  leader_index.reset();
  EXPECT_EQ(Run(seconds(5)), Following::kUnconfirmed);
  leader_index = MetaIndex(7);
  EXPECT_EQ(Run(seconds(3)), Following::kYes);
}

/// Three servers whose node ids equal their raft ids. Server 3 leads.
struct OrderCheckTest : ::testing::Test {
  OrderCheckTest() {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      const std::string host = "m" + std::to_string(id);
      if (id > 1) Commit(model::RegisterMember{host + ":8091", host + ":8089", NodeId()});
      Commit(model::CreateMetaNode{host + ":8091", host + ":8089", 1});
      if (id < 3) raft.peers.push_back({RaftId(id), LogIndex(10), false, true, false});
    }
    raft.self = RaftId(3);
    raft.commit = LogIndex(10);
    raft.leadership = {consensus::Role::kLeader, Term(2), RaftId(3), true};
  }

  void Commit(const model::Command& command) { cluster = model::Apply(cluster, command, {}).next; }

  /// Ticks for `span`, and returns the node ids in their order afterwards.
  std::string Run(Duration span) {
    for (const Instant end = now + span; now < end; now += kTick) {
      if (const auto command = check.Next(*cluster, raft, now, handicaps)) Commit(*command);
    }
    std::string ids;
    for (const model::Node& node : cluster->public_state().meta_nodes->nodes) {
      ids += std::to_string(node.id.value());
    }
    return ids;
  }

  std::shared_ptr<const model::Cluster> cluster =
      model::BootstrapCluster(model::GroupId{1}, "m1:8091", "m1:8089", model::kSupportedLevel);
  consensus::MemberStatus raft;
  OrderCheck check;
  Handicaps handicaps;
  Instant now = Instant() + seconds(100);
};

TEST_F(OrderCheckTest, MovesASilentFirstServerAfterFiveSecondsAndNotBack) {
  EXPECT_EQ(Run(seconds(60)), "123");
  raft.peers[0].is_active = false;
  EXPECT_EQ(Run(milliseconds(4500)), "123");
  EXPECT_EQ(Run(seconds(1)), "231");
  raft.peers[0].is_active = true;
  EXPECT_EQ(Run(seconds(60)), "231");
}

TEST_F(OrderCheckTest, AShortOutageOrAnotherServersOutageChangesNothing) {
  raft.peers[1].is_active = false;
  for (int i = 0; i < 6; ++i) {
    raft.peers[0].is_active = i % 2 == 1;
    EXPECT_EQ(Run(seconds(4)), "123");
  }
}

TEST_F(OrderCheckTest, ATieBreakerIsLastAmongTheHealthyServers) {
  raft.peers[1].is_tie_breaker = true;
  EXPECT_EQ(Run(seconds(6)), "132");
  EXPECT_FALSE(check.is_first_unhealthy());
  raft.peers[0].is_active = false;
  EXPECT_EQ(Run(seconds(6)), "321");
  EXPECT_TRUE(check.is_first_unhealthy());
  handicaps["m3:8091"] = Handicap::kSlowDisk;
  EXPECT_EQ(Run(seconds(6)), "231");
  handicaps.clear();
  raft.peers[0].is_active = true;
  EXPECT_EQ(Run(seconds(6)), "312");
  const MetaIndex settled = cluster->index();
  EXPECT_EQ(Run(seconds(60)), "312");
  EXPECT_EQ(cluster->index(), settled);
}

TEST_F(OrderCheckTest, LearnersAndStuckServersAreUnhealthy) {
  raft.peers[0].is_learner = true;
  raft.peers[1].matched = LogIndex(9);
  EXPECT_EQ(Run(seconds(6)), "312");
}

TEST_F(OrderCheckTest, AServerThatKeepsUpWithSomeLagIsHealthy) {
  for (int i = 0; i < 20; ++i) {
    raft.peers[0].matched = raft.commit;
    raft.commit = LogIndex(raft.commit.value() + 1000);
    raft.peers[1].matched = raft.commit;
    EXPECT_EQ(Run(seconds(1)), "123");
  }
}

TEST_F(OrderCheckTest, TimeWithoutALeaderShortensTheWait) {
  raft.peers[0].is_active = false;
  const consensus::Leadership leading = std::exchange(raft.leadership, {});
  EXPECT_EQ(Run(seconds(20)), "123");
  raft.leadership = leading;
  EXPECT_EQ(Run(seconds(1)), "123");
  EXPECT_EQ(Run(seconds(1)), "231");
}

TEST_F(OrderCheckTest, AListedServerThatIsNoMemberIsUnhealthy) {
  Commit(model::ForgetMember{RaftId(1)});
  EXPECT_EQ(Run(seconds(6)), "231");
}

TEST_F(OrderCheckTest, AHandicappedServerYieldsOnlyToABetterOne) {
  for (const char* each : {"m1:8091", "m2:8091", "m3:8091"})
    handicaps[each] = Handicap::kWrongClock;
  EXPECT_EQ(Run(seconds(60)), "123");
  handicaps.erase("m2:8091");
  raft.peers[1].is_active = false;
  EXPECT_EQ(Run(seconds(60)), "123");
  handicaps["m3:8091"] = Handicap::kSlowDisk;
  EXPECT_EQ(Run(seconds(6)), "312");
  raft.peers[1].is_active = true;
  EXPECT_EQ(Run(seconds(6)), "231");
}

TEST(JudgeClocks, BlamesAServerOnlyIfAHealthyOneAgreesWithTheDataNodes) {
  constexpr Duration kRight{};
  constexpr Duration kAhead = seconds(360);
  const auto judge = [](const std::vector<Duration>& offsets, const std::vector<Duration>& nodes) {
    const ClockVerdict verdict = JudgeClocks(
        {{"a", offsets[0], true}, {"b", offsets[1], true}, {"c", offsets[2], false}}, nodes);
    std::string text;
    for (const auto& server : verdict.ahead) text += server.first;
    text += '>';
    for (const std::string& server : verdict.sound) text += server;
    return text;
  };
  EXPECT_EQ(judge({kAhead, kRight, kRight}, {kRight}), "a>b");
  EXPECT_EQ(judge({kAhead, kRight, kAhead}, {kRight}), "ac>b");
  EXPECT_EQ(judge({kAhead, kRight, kRight}, {kAhead, kRight}), "a>b");
  EXPECT_EQ(judge({kAhead, kRight, kRight}, {}), ">");
  EXPECT_EQ(judge({kAhead, kAhead, kRight}, {kRight}), ">");
  EXPECT_EQ(judge({kAhead, -kAhead, kRight}, {kRight}), ">");
  EXPECT_EQ(judge({seconds(240), kRight, kRight}, {kRight}), ">");
  EXPECT_EQ(judge({kRight, -kAhead, kRight}, {-kAhead, kRight}), ">");
}

TEST(RecentWrites, KeepsTheLastSamplesUntilTheLogIsIdle) {
  RecentWrites writes;
  for (unsigned n = 1; n < 5; ++n) EXPECT_FALSE(writes.Next(n, seconds(n), {}));
  EXPECT_EQ(writes.Next(5, seconds(5), {}), (WriteTimes{seconds(1), seconds(1)}));
  EXPECT_EQ(writes.Next(105, seconds(6), {}), (WriteTimes{milliseconds(10), seconds(1)}));
  EXPECT_FALSE(writes.Next(105, seconds(6), Instant() + RecentWrites::kIdleMax + seconds(1)));
}

TEST(DiskCheck, NeedsALargeDifferenceThatBothServersConfirm) {
  const WriteTimes fast{milliseconds(1), milliseconds(2)};
  const WriteTimes slow{milliseconds(700), milliseconds(700)};
  const Instant first;
  const Instant later = first + seconds(5);
  const auto count_slow = [&](const ServerWrites& one, const ServerWrites& other) {
    DiskCheck check;
    EXPECT_TRUE(check.Next({{"a", slow, first}, {"b", fast, first}}, first).empty());
    return check.Next({one, other}, later).size();
  };
  EXPECT_EQ(count_slow({"a", slow, later}, {"b", fast, later}), 1U);
  EXPECT_EQ(count_slow({"a", slow, later}, {"b", fast, first}), 0U);
  EXPECT_EQ(count_slow({"a", slow, first}, {"b", fast, later}), 0U);
  EXPECT_EQ(count_slow({"a", slow, later}, {"b", slow, later}), 0U);
  EXPECT_EQ(count_slow({"a", slow, later}, {"b", {fast.fastest, slow.median}, later}), 0U);
  EXPECT_EQ(count_slow({"a", {milliseconds(100), slow.median}, later}, {"b", fast, later}), 0U);
}

TEST(AdaptToDataNode, ChangesOnlyTheResponsesToDataNodes) {
  const auto adapted = [](const char* agent, const char* path) {
    http::Request request;
    request.path = path;
    request.headers.Set("User-Agent", agent);
    http::Response response;
    response.status = 503;
    AdaptToDataNode(request, response);
    return std::to_string(response.status) +
           std::string(response.headers.Get("Connection").value_or(""));
  };
  EXPECT_EQ(adapted("InfluxDB Meta Client", "/lease"), "500close");
  EXPECT_EQ(adapted("InfluxDB Meta Client", "/execute"), "503close");
  EXPECT_EQ(adapted("curl/8", "/lease"), "503");
}

}  // namespace
}  // namespace almanac::server
