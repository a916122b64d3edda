// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which nodes get clients and are read while node 3 stays off after a power cut.
#include <gtest/gtest.h>

#include <string>

#include "supervisor/fitness/readiness.h"
#include "supervisor/gateways/read_verdicts.h"
#include "supervisor/losses/copy_review.h"
#include "testing/kits/catching_up.h"

namespace almanac::supervisor {
namespace {

using namespace std::chrono_literals;

class SiteOutage : public CatchingUp {
 protected:
  /// The readiness of nodes 1 and 2. An exclamation mark says that the gateway refuses reads.
  std::string Answers() {
    if (leads_) report_.review = std::make_shared<const CopyReview>();
    const fitness::Judge judge({report_, *cluster_, report_.taken_at_wall});
    const auto verdicts = JudgeReads(judge, {}, {}).verdicts;
    const auto answer = [&](NodeId id) {
      return std::string(Name(ReadinessOf(judge, id))) + (verdicts.contains(id) ? "!" : "");
    };
    return answer(NodeId(1)) + " " + answer(NodeId(2));
  }
  /// What a server without a leader finds for node 2.
  [[nodiscard]] bool IsHeldByRecord() const {
    return IsHeldForCatchUp(Record(), model::ObservationsOf(*cluster_), report_.taken_at_wall);
  }
  /// Node 2 takes 1000 bytes for node 1 before the power fails.
  void CutPowerWithBacklog() {
    queue_sender_ = NodeId(2);
    queue_target_ = NodeId(1);
    Queue(1000);
    CutPower();
  }
};

TEST_F(SiteOutage, TheFirstRefusalLastsTenMinutes) {
  CutPower();
  Step(kCatchUpMax - 3s);
  EXPECT_EQ(Answers(), "last catching-up");
  EXPECT_TRUE(IsHeldByRecord());
  Step(2s);
  EXPECT_EQ(Answers(), "ok ok");
  EXPECT_FALSE(IsHeldByRecord());
}

TEST_F(SiteOutage, ASenderIsNamedIfTheNodeWasBackBeforeTheFirstPing) {
  Elect(/*has_restarted=*/true);
  unread_ = {2};
  started_ = 2;
  const Instant restarted = now_;
  Leave(3);
  Step();
  unread_.clear();
  Node(2).presence.start = {.after = restarted, .shown = started_};
  EXPECT_EQ(Step().silent_senders, std::vector<std::string>{"c"});
}

TEST_F(SiteOutage, ASenderIsNamedIfItWasFoundDownBeforeTheNodeThatNeverAnswered) {
  Elect(/*has_restarted=*/true);
  Node(2).last_contact.reset();
  unpinged_ = {2};
  Leave(3);
  Leave(2);
  unpinged_.clear();
  EXPECT_EQ(Return(2).silent_senders, std::vector<std::string>{"c"});
}

TEST_F(SiteOutage, ASenderThatAnEarlierLeaderFoundDownIsNotNamed) {
  Leave(3);
  Step();
  Elect(/*has_restarted=*/true);
  unread_ = {2};
  started_ = 2;
  const Instant restarted = now_;
  Step();
  unread_.clear();
  Node(2).presence.start = {.after = restarted, .shown = started_};
  EXPECT_TRUE(Step().silent_senders.empty());
  EXPECT_NE(Record().left_at, 0);
}

TEST_F(SiteOutage, ALaterRestartBarsNoNodeUnderAnyLeader) {
  CutPower();
  Step(kCatchUpMax);
  Leave(2);
  EXPECT_TRUE(IsHeldByRecord()) << "node 1 may queue writes for it";
  EXPECT_EQ(Return(2).behind, std::set{ShardId(1)}) << "the debt itself stays";
  EXPECT_EQ(Answers(), "ok ok");
  EXPECT_FALSE(IsHeldByRecord());
  leads_ = false;
  Step();
  EXPECT_EQ(Answers(), "ok ok");
  Elect(/*has_restarted=*/true);
  Step();
  EXPECT_EQ(Answers(), "ok ok");
}

TEST_F(SiteOutage, RestartsDoNotProlongTheFirstRefusal) {
  CutPower();
  for (int minute = 1; minute <= 12; ++minute) {
    Step(57s);
    Leave(2);
    Return(2);
    EXPECT_EQ(IsHeldForCatchUp(Step(), now_), minute < 10) << minute;
    EXPECT_EQ(IsHeldByRecord(), minute < 10) << minute;
  }
}

TEST_F(SiteOutage, TheDebtsOfALaterAbsenceStillBarTheNode) {
  CutPower();
  Step(kCatchUpMax);
  Leave(2);
  queue_sender_ = NodeId(1);
  Queue(1000);
  Return(2);
  EXPECT_EQ(Answers(), "ok catching-up!");
  Step(kCatchUpMax - 2s);
  EXPECT_TRUE(IsHeldByRecord());
  Queue(1000, 1000);
  Step();
  EXPECT_EQ(Answers(), "ok ok");
}

TEST_F(SiteOutage, ALaterRestartBarsTheNodeUntilItHasBeenReadItself) {
  CutPower();
  Step(kCatchUpMax);
  Leave(2);
  unread_ = {2};
  Return(2);
  EXPECT_EQ(Answers(), "ok catching-up!");
}

TEST_F(SiteOutage, TheReturnOfTheSenderDoesNotBarTheNodeAgain) {
  CutPower();
  Step(kCatchUpMax);
  Leave(2);
  Return(2);
  unread_ = {3};
  Return(3);
  EXPECT_EQ(Answers(), "ok ok");
  EXPECT_FALSE(IsHeldByRecord());
}

TEST_F(SiteOutage, ASenderThatRunsButCannotBeReadBarsTheNodeAfterEachAbsence) {
  Node(3).activity_problem = "HTTP 500";
  Node(3).activity = std::make_shared<const NodeActivity>(NodeActivity{now_});
  unread_ = {3};
  for (int i = 0; i < 2; ++i) {
    Leave(2);
    EXPECT_TRUE(IsHeldForCatchUp(Return(2), now_));
    EXPECT_FALSE(IsHeldForCatchUp(Step(kCatchUpMax), now_));
  }
}

TEST_F(SiteOutage, TheNodeWithoutAKnownBacklogGetsTheClientsAndTheReads) {
  CutPowerWithBacklog();
  EXPECT_EQ(Answers(), "catching-up! last");
  Queue(1000, 1000);
  Step();
  EXPECT_EQ(Answers(), "last catching-up");
}

TEST_F(SiteOutage, ThatChoiceOutlastsFailedReadingsAndElections) {
  CutPowerWithBacklog();
  Node(2).activity_problem = "timeout";
  Step();
  EXPECT_EQ(Answers(), "catching-up! last");
  Node(2).activity_problem.clear();
  leads_ = false;
  Step();
  EXPECT_EQ(Answers(), "catching-up! last");
  Elect(/*has_restarted=*/true);
  unread_ = {1, 2};
  Step();
  EXPECT_EQ(Answers(), "catching-up! last");
}

TEST_F(SiteOutage, ThatChoiceOutlastsTheReturnOfTheSender) {
  CutPowerWithBacklog();
  unread_ = {3};
  Return(3);
  EXPECT_EQ(Answers(), "catching-up! last");
}

TEST_F(SiteOutage, NoCopyIsPreferredToThatOfItsOwnSender) {
  Leave(2);
  Leave(1);
  Return(2);
  unread_ = {1};
  Return(1);
  EXPECT_EQ(Answers(), "catching-up catching-up") << "node 3 has the clients";
}

}  // namespace
}  // namespace almanac::supervisor
