// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/node_reasons.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace almanac::server {
namespace {

using namespace std::chrono_literals;

/// A leader with one data node, which has just proved everything.
class NodeReasonsTest : public ::testing::Test {
 protected:
  using Codes = std::vector<std::string>;

  NodeReasonsTest() {
    facts_.cluster = model::EmptyCluster();
    facts_.instant = Instant() + 1h;
    facts_.watches_activity = true;
    facts_.health.has_started = true;
    facts_.health.state = NodeState::kMember;
    facts_.health.readability = Member::Readability::kFresh;
    facts_.health.leader_http = "meta";
    facts_.health.raft.emplace().leadership = {consensus::Role::kLeader, Term(1), RaftId(1), true};
    node_.node = {NodeId(1), "a:8086", "a:8088", {}};
    node_.listing = std::make_shared<const supervisor::ShardListing>(
        supervisor::ShardListing{{}, 0, facts_.instant, facts_.cluster});
    node_.activity =
        std::make_shared<const supervisor::NodeActivity>(supervisor::NodeActivity{facts_.instant});
  }

  ClusterStatus Assessed() {
    facts_.health.census = std::make_shared<const supervisor::CensusReport>(
        supervisor::CensusReport{facts_.cluster,
                                 {node_},
                                 std::make_shared<const supervisor::ShardTally>(tally_),
                                 facts_.instant});
    return AssessCluster(facts_);
  }
  Codes CodesNow() {
    Codes codes;
    for (const HealthReason& reason : Assessed().reasons) codes.push_back(reason.code);
    return codes;
  }

  ClusterFacts facts_;
  supervisor::DataNodeReport node_;
  supervisor::ShardTally tally_;
};

TEST_F(NodeReasonsTest, ADetachedNodeGetsNoAdviceOnItsStatistics) {
  node_.activity_problem = "HTTP 500";
  EXPECT_EQ(CodesNow(), Codes{"handoff-unknown"});
  node_.is_detached = true;
  EXPECT_EQ(CodesNow(), Codes{"data-node-detached"});
}

TEST_F(NodeReasonsTest, HiddenStatisticsGetNoAdviceThatContradictsTheirCause) {
  node_.activity_problem = "set [http] https-enabled on the node";
  node_.hides_statistics = true;
  const HealthReason reason = Assessed().reasons.at(0);
  EXPECT_EQ(reason.text, node_.activity_problem);
  EXPECT_EQ(reason.advice.find("debug-user"), std::string::npos) << reason.advice;
}

TEST_F(NodeReasonsTest, OldOrMissingProofIsAReasonUnlessOurUploadBlocksTheNode) {
  EXPECT_EQ(CodesNow(), Codes{});
  facts_.instant += 2min;
  EXPECT_EQ(CodesNow(), (Codes{"data-node-unproven", "handoff-unknown"}));
  node_.uploaded_at = facts_.instant;
  EXPECT_EQ(CodesNow(), Codes{});
  node_.uploaded_at.reset();
  facts_.instant -= 2min;
  node_.activity = nullptr;
  EXPECT_EQ(CodesNow(), Codes{"handoff-unknown"});
  facts_.watches_activity = false;
  EXPECT_EQ(CodesNow(), Codes{});
  node_.listing = nullptr;
  EXPECT_EQ(CodesNow(), Codes{"data-node-unproven"});
}

TEST_F(NodeReasonsTest, AHungNodeIsCriticalIfNoOtherReplicaRespondsAndLeavesHealthAlone) {
  node_.state = supervisor::DataNodeState::kBusy;
  node_.is_hung = true;
  node_.activity_problem = "timed out";
  EXPECT_EQ(CodesNow(), Codes{"data-node-hung"});
  EXPECT_EQ(Assessed().verdict, Severity::kWarning);
  tally_.stranded[NodeId(1)] = 2;
  EXPECT_EQ(Assessed().verdict, Severity::kCritical);
  EXPECT_EQ(Assess(facts_.health).verdict, Verdict::kOk);
}

TEST_F(NodeReasonsTest, FailingWritesNameTheNodeAndTheRate) {
  node_.activity = std::make_shared<const supervisor::NodeActivity>(supervisor::NodeActivity{
      .asked_at = facts_.instant,
      .write_fault = supervisor::WriteFault{supervisor::WriteFailure::kLog, 25, 10s}});
  EXPECT_THAT(Assessed().reasons.at(0).text,
              ::testing::StartsWith("data node a:8088 fails 2.5 writes per second"));
}

TEST_F(NodeReasonsTest, TheRemovalOfADownNodeIsPrematureWhileItMayBeRebooting) {
  node_.state = supervisor::DataNodeState::kDown;
  node_.shard_count = 1;
  node_.down_since = facts_.instant - 10min + 1s;
  EXPECT_TRUE(Assessed().reasons.at(0).dangerous.at(0).is_premature);
  facts_.instant += 1s;
  EXPECT_FALSE(Assessed().reasons.at(0).dangerous.at(0).is_premature);
}

TEST_F(NodeReasonsTest, AfterAHealTheNextStepIsTheRemoval) {
  node_.state = supervisor::DataNodeState::kDown;
  node_.down_since = facts_.instant;
  node_.shard_count = 1;
  EXPECT_THAT(Assessed().reasons.at(0).commands, ::testing::ElementsAre("influxd-ctl heal a:8088"));
  node_.shard_count = 0;
  const HealthReason healed = Assessed().reasons.at(0);
  EXPECT_THAT(healed.AllCommands(),
              ::testing::ElementsAre("influxd-ctl remove-data -force a:8088"));
  EXPECT_FALSE(healed.dangerous.at(0).is_premature);
}

TEST_F(NodeReasonsTest, TheAdviceNamesTheGatewayOfANodeThatThisLeaderHasNeverReached) {
  node_.state = supervisor::DataNodeState::kDown;
  EXPECT_THAT(Assessed().reasons.at(0).advice, ::testing::HasSubstr("its gateway"));
}

TEST_F(NodeReasonsTest, ABareNodeIsAWarningUnlessItIsAccepted) {
  const auto is_noted = [&] {
    return std::ranges::contains(Assessed().notes, "no-gateways", &HealthReason::code);
  };
  facts_.expects_gateways = true;
  EXPECT_EQ(CodesNow(), Codes()) << "a node that has not responded may have a gateway";
  node_.last_contact = facts_.now;
  EXPECT_EQ(CodesNow(), Codes{"no-gateways"});
  EXPECT_FALSE(is_noted());
  facts_.expects_gateways = false;
  EXPECT_EQ(CodesNow(), Codes());
  EXPECT_TRUE(is_noted());
  node_.gateway_start = 1;
  for (const auto port : {wire::ClientPort::kBare, wire::ClientPort::kServed}) {
    node_.client_port = port;
    EXPECT_TRUE(is_noted());
  }
  node_.client_port = wire::ClientPort::kGuarded;
  EXPECT_FALSE(is_noted());
}

TEST_F(NodeReasonsTest, WhileDnsFailsNoAdviceGivesUpANodeOrAServer) {
  node_.state = supervisor::DataNodeState::kDown;
  node_.is_unresolved = true;
  facts_.health.raft.reset();
  EXPECT_EQ(CodesNow(), (Codes{"no-leader", "data-node-unresolved"}));
  for (const HealthReason& reason : Assessed().reasons) {
    EXPECT_THAT(reason.advice, ::testing::HasSubstr("repair the name server"));
    EXPECT_TRUE(reason.dangerous.empty());
  }
}

TEST_F(NodeReasonsTest, TheAdviceForASilentNodeNamesTheWaitForAVanishedServer) {
  facts_.health.silent_nodes = {"a:8086"};
  EXPECT_THAT(Assessed().reasons.at(0).advice, ::testing::HasSubstr("#data-nodes-hang-after"));
}

TEST_F(NodeReasonsTest, ANodeThatHasJustReturnedIsNotSilentYet) {
  facts_.health.silent_nodes = {"a:8086"};
  node_.presence.returned_at = facts_.instant - 5s;
  EXPECT_EQ(CodesNow(), Codes{});
  node_.presence.returned_at = facts_.instant - 1min;
  EXPECT_EQ(CodesNow(), Codes{"silent-nodes"});
}

}  // namespace
}  // namespace almanac::server
