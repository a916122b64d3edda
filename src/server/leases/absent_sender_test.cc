// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Continuous queries on a node that waits for the handoff of a sender that stays down.
#include <gtest/gtest.h>

#include "server/leases/querier_rule.h"
#include "testing/kits/catching_up.h"
#include "testing/kits/querier_world.h"

namespace almanac::server {
namespace {

using namespace std::chrono_literals;

TEST(AbsentSender, TheQueriesResumeOnceTheirWindowFollowsTheReturn) {
  for (int step = 0; step < 20; ++step) {
    const NodeId survivor = step % 2 == 0 ? kNodeA : kNodeB;
    QuerierWorld world({kNodeA, kNodeB}, {.shift = 250ms * step, .resamples = true});
    world.Run(1min);
    const WallTime last_run = world.wall();
    for (const NodeId id : {kNodeA, kNodeB, kNodeC}) world.Stop(id);
    world.Run(3s);
    world.ReturnWithoutSender(survivor);
    world.Run(29s);
    EXPECT_TRUE(world.gaps.empty()) << step;
    world.Run(40s);
    const std::int64_t bad = world.CountBad();
    world.Run(2min);
    EXPECT_EQ(world.CountBad(), bad) << step;
    EXPECT_LE(bad, 9) << step;
    EXPECT_EQ(world.overwritten, 0) << step;
    ASSERT_EQ(world.gaps.size(), 1U) << step;
    EXPECT_LE(world.gaps[0].unix_nanos, last_run.unix_nanos);
  }
}

TEST(AbsentSender, ANodeThatWouldRecomputeEarlierResultsStillPauses) {
  QuerierWorld world({kNodeA, kNodeB}, {.resamples = true});
  world.Stop(kNodeB);
  world.Stop(kNodeC);
  world.facts.nodes[kNodeA].state = QuerierState::kReturning;
  world.facts.nodes[kNodeA].complete_since = world.wall();
  world.Run(5min);
  EXPECT_GT(world.CountBad(), 55);
}

TEST(AbsentSender, AFirstRunReadsAsFarBackAsTheLongestResample) {
  const auto oldest = [](std::initializer_list<const char*> clauses) {
    QuerierFacts facts;
    for (const std::string clause : clauses) {
      facts.queries.push_back(influxql::ParseQueryReach(
          "db", clause + " BEGIN SELECT count(v) INTO n FROM m GROUP BY time(1m) END"));
    }
    return -Duration(facts.OldestPointRead(std::nullopt, WallTime()).unix_nanos);
  };
  EXPECT_EQ(oldest({""}), 0min);
  EXPECT_EQ(oldest({"", "RESAMPLE FOR 2m", "RESAMPLE FOR 5m"}), 5min);
  EXPECT_EQ(oldest({"RESAMPLE EVERY 10s"}), 1min);
  EXPECT_EQ(oldest({"RESAMPLE EVERY 3m"}), 3min);
}

class CompleteSince : public supervisor::CatchingUp {
 protected:
  /// For node 2; 0 if it is not set.
  std::int64_t Find() {
    Step();
    const QuerierFacts facts = GatherQuerierFacts(supervisor::fitness::Judge(report_));
    return facts.Of(NodeId(2)).complete_since.value_or(WallTime()).unix_nanos;
  }
};

TEST_F(CompleteSince, IsTheLaterOfTheReturnAndTheSendersDeparture) {
  CutPower();
  EXPECT_EQ(Find(), Record().returned_at);
  Return(3);
  Leave(2);
  unread_ = {3};
  Return(2);
  Leave(3);
  const std::int64_t left_at = report_.taken_at_wall.unix_nanos;
  EXPECT_EQ(Find(), left_at);
}

TEST_F(CompleteSince, IsUnknownWhileARunningSenderMayQueueNewWrites) {
  queue_sender_ = NodeId(1);
  Queue(1000);
  CutPower();
  EXPECT_EQ(Find(), 0);
  Queue(1000, 1000);
  Step();
  EXPECT_NE(Find(), 0);
  Node(3).activity_problem = "HTTP 500";
  Node(3).activity = std::make_shared<const supervisor::NodeActivity>();
  unread_ = {3};
  Return(3);
  EXPECT_EQ(Find(), 0);
}

}  // namespace
}  // namespace almanac::server
