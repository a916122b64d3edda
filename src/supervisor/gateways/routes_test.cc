// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which nodes the gateways prefer for a database, and when handoff counts as stuck.
#include <gtest/gtest.h>

#include <string>

#include "supervisor/fitness/readiness.h"
#include "supervisor/gateways/query_routes.h"
#include "supervisor/losses/copy_review.h"
#include "testing/kits/catching_up.h"

namespace almanac::supervisor {
namespace {

using namespace std::chrono_literals;
using Positions = std::vector<std::uint64_t>;

class QueryRoutes : public CatchingUp {
 protected:
  fitness::Judge Judged() {
    report_.review = std::make_shared<const CopyReview>();
    return fitness::Judge({report_, *cluster_, report_.taken_at_wall});
  }
  wire::DatabaseRoute Route(const ReadFacts& facts = {}) {
    return JudgeReads(Judged(), facts, {}).databases.at("db");
  }
};

TEST_F(QueryRoutes, AReturnedOwnerIsBehindUntilItsHandoffHasArrived) {
  EXPECT_EQ(Route(), (wire::DatabaseRoute{{0, 1}, {0, 1}, {}}));
  Leave(2);
  Queue(1000);
  Return(2);
  Step();
  EXPECT_EQ(Route(), (wire::DatabaseRoute{{0, 1}, {0}, {1}}));
  const std::vector<wire::RouteNode> nodes = JudgeRouteNodes(Judged(), {});
  EXPECT_TRUE(nodes[0].is_fit && nodes[1].is_running && !nodes[1].is_fit);
  EXPECT_EQ(nodes[0].http_address, "") << "no gateway takes its clients";
}

TEST_F(QueryRoutes, ADatabaseIsUnsettledOnlyWhileNoOwnerIsKnownToBeFit) {
  EXPECT_FALSE(Route({.restarted = {NodeId(1)}}).is_unsettled);
  EXPECT_TRUE(Route({.restarted = {NodeId(1), NodeId(2)}}).is_unsettled);
  EXPECT_TRUE(Route({.unchecked = {NodeId(1), NodeId(2)}}).is_unsettled);
  EXPECT_EQ(Route({.inherited = {NodeId(2)}}), (wire::DatabaseRoute{{0, 1}, {0, 1}, {}, true}));
  Leave(1);
  EXPECT_FALSE(Route().is_unsettled);
  Leave(2);
  EXPECT_EQ(Route(), (wire::DatabaseRoute{{0, 1}, {0, 1}, {}, true}));
}

TEST_F(QueryRoutes, AStuckQueueKeepsReadsFromItsCopyUntilItIsEmpty) {
  Queue(1000);
  Step();
  EXPECT_EQ(Route().behind, Positions());
  Step(9s);
  EXPECT_EQ(Route(), (wire::DatabaseRoute{{0, 1}, {0}, {1}}));
  EXPECT_EQ(JudgeReads(Judged(), {}, {}).verdicts.at(NodeId(2)).behind, std::vector{ShardId(1)});
  EXPECT_TRUE(ReadinessOf(Judged(), NodeId(2)).gets_clients());
  EXPECT_EQ(Route({.restarted = {NodeId(1)}}).homes, Positions{1}) << "no other owner is fit";
  Queue(1000, 500);
  Step(9s);
  EXPECT_EQ(Route().behind, Positions{1});
  Queue(1000, 1000);
  Step(9s);
  EXPECT_EQ(Route().behind, Positions());
}

TEST_F(QueryRoutes, ABusyQueueThatMovesIsNotStuck) {
  for (std::uint64_t round = 1; round < 20; ++round) {
    Queue(1000 * round, 10 * round);
    Step(9s);
    EXPECT_TRUE(report_.nodes[2].activity->pending.contains({NodeId(2), ShardId(1)}));
    EXPECT_TRUE(report_.nodes[2].activity->stuck.empty());
    // After 20 s without being empty once, the queue is late, and the copy does lack points.
    EXPECT_EQ(Route().behind, round <= 3 ? Positions() : Positions{1}) << round;
  }
}

TEST_F(QueryRoutes, AStuckCopyIsReadIfTheOtherOwnerIsOwedHandoffToo) {
  Queue(1000);
  Step();
  Step(9s);
  NodeActivity activity = *report_.nodes[2].activity;
  activity.pending.insert({NodeId(1), ShardId(1)});
  report_.nodes[2].activity = std::make_shared<const NodeActivity>(activity);
  EXPECT_EQ(Route().behind, Positions());
}

}  // namespace
}  // namespace almanac::supervisor
