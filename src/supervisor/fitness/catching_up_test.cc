// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/catching_up.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "supervisor/fitness/standing.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::supervisor {
namespace {

TEST_F(CatchingUp, LastsUntilTheBytesThatWereQueuedAtTheReturnAreDelivered) {
  Leave(2);
  Queue(1000);
  EXPECT_TRUE(Return(2).is_catching_up);
  EXPECT_EQ(fitness::TallyShards(report_).under_replicated, 1U);
  EXPECT_EQ(Record().debts, (std::vector<model::Debt>{{NodeId(3), {}, {ShardId(1)}}}));
  Queue(2000, 999);
  EXPECT_TRUE(Step().is_catching_up);
  Queue(3000, 1000);
  EXPECT_FALSE(Step().is_catching_up);
  Step();  // The last report was made before the commit.
  EXPECT_EQ(fitness::TallyShards(report_).fewest_replicas, 2U);
  EXPECT_TRUE(Record().debts.empty());
  EXPECT_EQ(entries_, 3);
}

TEST_F(CatchingUp, LastsUntilTheLeaderHasCommittedItsEnd) {
  Leave(2);
  EXPECT_FALSE(Return(2).is_catching_up);
  report_.review = std::make_shared<const CopyReview>();
  const auto is_barred = [&](const model::Cluster& cluster) {
    const fitness::Judge judge({report_, cluster, report_.taken_at_wall});
    return judge.OfNode(NodeId(2)).Has(fitness::Condition::kCatchingUp);
  };
  EXPECT_TRUE(is_barred(*report_.cluster));
  EXPECT_FALSE(is_barred(*cluster_));
}

TEST_F(CatchingUp, ANewLeaderPrefersTheRecordToItsOlderReportAsAFollower) {
  Leave(2);
  Queue(1000);
  Return(2);
  leads_ = false;
  EXPECT_TRUE(Step().is_catching_up);
  model::Absence closed = Record();
  closed.debts.clear();
  Commit(model::NoteCopies{.absences = {closed}});
  const fitness::Judge judge({report_, *cluster_, report_.taken_at_wall});
  EXPECT_TRUE(
      IsFit(judge.OfShard(ShardId(1)).Find(NodeId(2))->conditions, fitness::Purpose::kRead));
}

TEST_F(CatchingUp, LastsUntilEverySenderAndTheNodeItselfHaveBeenRead) {
  for (const std::uint64_t slow : {1U, 2U, 3U}) {
    Leave(2);
    unread_ = {slow};
    EXPECT_TRUE(Return(2).awaits_queues) << slow;
    unread_.clear();
    EXPECT_FALSE(Step().is_catching_up) << slow;
  }
}

TEST_F(CatchingUp, AHealthyClusterWritesNoEntryAndAnElectionBarsNoNode) {
  Queue(1000);
  for (const bool has_restarted : {false, true}) {
    Elect(has_restarted);
    EXPECT_FALSE(Step().is_catching_up);
  }
  EXPECT_EQ(entries_, 0);
}

TEST_F(CatchingUp, ASettledAbsenceDoesNotBeginAgainUnderTheNextLeader) {
  Leave(2);
  ++started_;
  EXPECT_FALSE(Return(2).is_catching_up);
  Queue(10);
  Elect();
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, AServerThatHasJustStartedContinuesFromTheRecord) {
  Leave(2);
  Queue(1000);
  Return(2);
  Elect(/*has_restarted=*/true);
  unread_ = {1, 2, 3};
  EXPECT_TRUE(IsHeldForCatchUp(Step(), now_));
  unread_.clear();
  EXPECT_TRUE(Step().is_catching_up);
  Queue(1000, 1000);
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, AFollowerMakesUpForAnAbsenceThatItsLeaderHasNotCommitted) {
  leads_ = false;
  Queue(1000);
  EXPECT_TRUE(Return(2).is_catching_up);
  Elect();
  EXPECT_TRUE(Step().is_catching_up);
  EXPECT_FALSE(Record().debts.empty());
}

TEST_F(CatchingUp, AFollowerForgetsAnAbsenceThatOnlyItHasSeen) {
  leads_ = false;
  Queue(1000);
  Return(2);
  EXPECT_FALSE(Step(kAbsenceRecordedWithin).is_catching_up);
  Elect();
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, ANewStartTimeRevealsARestartThatNoServerHasSeen) {
  ++started_;
  Queue(1000);
  Elect(/*has_restarted=*/true);
  EXPECT_TRUE(Step().is_catching_up);
  Queue(1000, 1000);
  EXPECT_FALSE(Step().is_catching_up);
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, ASenderThatCannotBeReadBarsTheNodeOnlyForAStatedTime) {
  Leave(2);
  Leave(3);
  Return(2);
  Elect(/*has_restarted=*/true);
  EXPECT_TRUE(IsHeldForCatchUp(Step(kCatchUpMax / 2), now_));
  EXPECT_EQ(report_.nodes[1].silent_senders, std::vector<std::string>{"c"});
  EXPECT_FALSE(IsHeldForCatchUp(Step(kCatchUpMax / 2), now_));
  EXPECT_EQ(report_.nodes[1].behind, std::set{ShardId(1)});
  Return(3);
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, ANodeThatWasDownThroughoutIsNoSender) {
  Leave(3);
  Step();
  Leave(2);
  EXPECT_FALSE(Return(2).is_catching_up);
}

TEST_F(CatchingUp, ANodeThatHidesItsQueuesIsNoSender) {
  Node(3).hides_statistics = true;
  unread_ = {3};
  Leave(2);
  EXPECT_FALSE(Return(2).is_catching_up);
}

TEST_F(CatchingUp, EndsWhenTheReplicasAreFoundEqualAfterTheReturn) {
  Leave(2);
  Leave(3);
  Return(2);
  for (const std::int64_t later : {-1, 1}) {
    Commit(model::RecordVerdicts{{{ShardId(1), 0, Record().returned_at + later}}});
    EXPECT_EQ(Step().is_catching_up, later < 0);
  }
}

TEST_F(CatchingUp, ARemovedSenderLeavesMissedWrites) {
  Leave(2);
  Queue(1000);
  Return(2);
  nodes_.pop_back();
  EXPECT_FALSE(Step().is_catching_up);
  ASSERT_EQ(report_.missed_writes.size(), 1U);
  EXPECT_EQ(report_.missed_writes[0].node, NodeId(2));
}

TEST_F(CatchingUp, AnEmptiedSenderLeavesMissedWritesOnce) {
  Leave(2);
  Queue(1000);
  Return(2);
  queue_.reset();
  Node(3).is_starting = true;
  EXPECT_TRUE(Step().is_catching_up);
  Node(3).is_starting = false;
  Commit(model::RecordDisk{NodeId(3), 10, 11, model::DiskKind::kNew});
  EXPECT_FALSE(Step().is_catching_up);
  EXPECT_EQ(report_.missed_writes.size(), 1U);
  Step();
  EXPECT_TRUE(report_.missed_writes.empty());
}

TEST_F(CatchingUp, EndsIfAQueueThatWasOpenedAgainIsNeverTried) {
  Leave(2);
  queue_ = {.disk_bytes = 1000};
  EXPECT_TRUE(Return(2).is_catching_up);
  EXPECT_TRUE(Step(std::chrono::seconds(13)).is_catching_up);
  EXPECT_FALSE(Step(std::chrono::seconds(2)).is_catching_up);
}

TEST_F(CatchingUp, LastsWhileAQueueThatWasOpenedAgainIsDelivered) {
  Leave(2);
  queue_ = {.disk_bytes = 1024};
  Return(2);
  queue_ = {.succeeded = 1, .bytes_read = 500, .disk_bytes = 1024};
  EXPECT_TRUE(Step().is_catching_up);
  queue_ = {.succeeded = 2, .bytes_read = 1000, .disk_bytes = 1024};
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, AFlappingNodeCostsTheSameEntriesHoweverLongItFlaps) {
  const auto entries_for = [&](int flaps) {
    entries_ = 0;
    for (int i = 0; i < flaps; ++i) {
      Leave(2);
      // The next leader would bar the node whenever this one does.
      const bool is_catching_up = Return(2).is_catching_up;
      EXPECT_EQ(is_catching_up, Record().is_away());
    }
    EXPECT_TRUE(Record().is_away());
    EXPECT_EQ(IsHeldForCatchUp(report_.nodes[1], now_),
              std::chrono::seconds(2 * flaps) < kCatchUpMax);
    EXPECT_FALSE(Step(kSteadyAfter).is_catching_up);
    EXPECT_TRUE(Record().debts.empty());
    return entries_;
  };
  EXPECT_EQ(entries_for(40), entries_for(400));
}

}  // namespace
}  // namespace almanac::supervisor
