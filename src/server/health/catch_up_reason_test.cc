// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/catch_up_reason.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/lookups.h"
#include "server/health/losses.h"
#include "supervisor/fitness/standing.h"
#include "supervisor/orders/holdings.h"
#include "testing/kits/catching_up.h"

namespace almanac::server {
namespace {

using namespace std::chrono_literals;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;

/// Node 2 returns, and a sender stays off.
class AbsentSenderAdvice : public supervisor::CatchingUp {
 protected:
  /// Node 1, the other owner, dies after node 2 has been away for `time`.
  void LoseOtherOwnerAfter(Duration time) {
    Leave(2);
    Step(time);
    Leave(1);
    Return(2);
    Node(2).listing = std::make_shared<const supervisor::ShardListing>(
        supervisor::ShardListing{{{ShardId(1), 5000, false, now_}}, 5000, now_, cluster_});
  }
  HealthReason Reason() {
    Step();
    report_.shards =
        std::make_shared<const supervisor::ShardTally>(supervisor::fitness::TallyShards(report_));
    return CatchUpReason(supervisor::fitness::Judge(report_), report_.nodes[1])
        .value_or(HealthReason());
  }
  std::string RefusalToRemoveNode1() {
    return supervisor::SurveyHoldings(supervisor::fitness::Judge(report_), Node(1).node, nullptr)
        .refusal;
  }
};

TEST_F(AbsentSenderAdvice, AShardThatQueriesReadIsNotCalledUnavailable) {
  LoseOtherOwnerAfter(1s);
  const HealthReason reason = Reason();
  EXPECT_THAT(reason.text, HasSubstr("the newest writes to 1 shard may still wait on a,"));
  EXPECT_FALSE(reason.hides_points);
  EXPECT_EQ(report_.shards->unavailable, 0U);
  EXPECT_EQ(report_.shards->under_replicated, 1U);
  EXPECT_THAT(DataNodeRemoval(report_, report_.nodes[0]).loss,
              HasSubstr("gives up a and any writes that it has not delivered yet"));
}

TEST_F(AbsentSenderAdvice, ItIsCriticalIfTheSenderRanLongWithoutTheNode) {
  LoseOtherOwnerAfter(1h);
  EXPECT_TRUE(Reason().hides_points);
}

TEST_F(AbsentSenderAdvice, AKnownBacklogLeavesTheShardUnavailableButARemovalKeepsItsPoints) {
  Queue(1000);
  LoseOtherOwnerAfter(1s);
  Reason();
  EXPECT_EQ(report_.shards->unavailable, 1U);
  EXPECT_THAT(DataNodeRemoval(report_, report_.nodes[0]).loss, Not(HasSubstr("the points of")));
}

TEST_F(AbsentSenderAdvice, TheStatusAndTheRemovalNameTheSameWayOut) {
  LoseOtherOwnerAfter(1s);
  EXPECT_THAT(Reason().advice, EndsWith("bring that sender back"));
  EXPECT_THAT(RefusalToRemoveNode1(), HasSubstr("the newest writes to shard 1"));
  EXPECT_THAT(RefusalToRemoveNode1(), HasSubstr("-force gives up those writes"));
  Step(10min);
  EXPECT_THAT(Reason().advice, EndsWith("`remove-data -force`, which gives up those writes"));
  EXPECT_THAT(RefusalToRemoveNode1(), HasSubstr("-force gives up those writes"));
  Node(1).is_unresolved = true;
  EXPECT_THAT(Reason().advice, Not(HasSubstr("-force")));
  EXPECT_THAT(RefusalToRemoveNode1(), Not(HasSubstr("-force")));
}

TEST_F(AbsentSenderAdvice, ARepairIsAdvisedIfAllOwnersRun) {
  CutPower();
  EXPECT_THAT(Reason().advice, EndsWith("entropy repair SHARD` ends the wait for shard 1"));
}

}  // namespace
}  // namespace almanac::server
