// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Data nodes come and go, and are played: what they know may be old, and the leader may fall.
//
// Layer: server/nodes (test).
#include "server/nodes/data_nodes.h"

#include <atomic>
#include <functional>
#include <map>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "base/os/await.h"
#include "model/lookups.h"
#include "testing/kits/played_data_nodes.h"
#include "testing/kits/removal_test_kit.h"

namespace almanac::server {
namespace {

namespace dn = wire::data_node;

const std::string kNode = "d1:8088";

/// Stops the server once leadership was lost, and counts how often it is looked at after that.
class StoppingClock final : public Clock {
 public:
  StoppingClock(Member& member, const FallibleConsensus& raft) : member_(member), raft_(raft) {}
  [[nodiscard]] Instant Now() const override {
    if (member_.is_stopping()) {
      ++looks;
    } else if (raft_.has_fallen()) {
      member_.Stop(inner_.Now());
    }
    return inner_.Now();
  }
  [[nodiscard]] WallTime WallNow() const override { return inner_.WallNow(); }
  mutable int looks = 0;

 private:
  Member& member_;
  const FallibleConsensus& raft_;
  const HastyClock inner_;
};

/// Nodes that belong to no cluster until they have joined.
class PlayedProbe final : public datanode::DataNodeProbe {
 public:
  std::atomic<bool> is_joined{false};
  std::atomic<int> asked{0};
  Result<datanode::DataNodeStatus> GetStatus(const std::string& address) override {
    datanode::DataNodeStatus status{is_joined, "new:8086", address};
    ++asked;
    return status;
  }
};

class DataNodesTest : public GroupOfThree {
 protected:
  ~DataNodesTest() override { pool.Stop(); }  // It may be calling the node.

  /// As the node itself does it.
  Result<dn::NodeInfo> Register() {
    Must(actions->Execute(model::CreateDataNode{"d1:8086", kNode}));
    return dn::NodeInfo{nodes.FindByTcpAddress(kNode)->id, "d1:8086", kNode};
  }

  /// Which alone owns it, and then is not the only data node.
  void MakeShardOnNode() {
    model::RetentionPolicySpec policy;
    policy.name = "rp";
    policy.replica_n = 1;
    Must(actions->Execute(model::CreateDatabase{"db", policy}));
    Must(actions->Execute(model::CreateShardGroup{"db", "rp", 0}));
    Must(actions->Execute(model::CreateDataNode{"d2:8086", "d2:8088"}));
  }

  supervisor::PlayedDataCluster played{store};
  supervisor::PlayedDataNodes& node = played.nodes;
  PlayedProbe probe;
  DataNodes nodes{{store, *member, node, probe, played.moves, pool, clock}};
};

TEST_F(DataNodesTest, OneThatHasNotHeardOfItsRemovalIsAskedAgain) {
  const auto former = Register();
  ASSERT_TRUE(nodes.Remove(kNode, supervisor::Force::kYes));
  // Its copy of the metadata lists it still, so that it sees nothing to do.
  node.on_join = [&] { return node.joins < 2 ? former : Register(); };
  const auto added = nodes.Add(kNode);
  ASSERT_TRUE(added) << added.error().message;
  EXPECT_EQ(added->node.id, nodes.FindByTcpAddress(kNode)->id);
  EXPECT_NE(added->node.id, former->id);
}

TEST_F(DataNodesTest, WhoIsNotListedInTheEndWasNotAdded) {
  const auto former = Register();
  ASSERT_TRUE(nodes.Remove(kNode, supervisor::Force::kYes));
  node.on_join = [&] { return former; };
  const auto added = nodes.Add(kNode);
  ASSERT_FALSE(added);
  EXPECT_EQ(added.error().code, ErrorCode::kUnavailable);
}

TEST_F(DataNodesTest, ARemovalWhoseOutcomeWasUnknownIsFinished) {
  Must(Register());
  raft().FallAt(1, Fall::kAfter);
  const auto removed = nodes.Remove(kNode, supervisor::Force::kNo);
  EXPECT_TRUE(removed) << removed.error().message;
  EXPECT_EQ(node.leaves, 1);
}

TEST_F(DataNodesTest, ARemovalThatDidNotHappenIsAnError) {
  Must(Register());
  raft().FallAt(1, Fall::kBefore);
  EXPECT_FALSE(nodes.Remove(kNode, supervisor::Force::kNo));
  EXPECT_EQ(node.leaves, 0);
  EXPECT_TRUE(nodes.FindByTcpAddress(kNode));
}

TEST_F(DataNodesTest, AStopDoesNotWaitForTheOutcomeOfARemoval) {
  Must(Register());
  const StoppingClock stopping(*member, raft());
  DataNodes hurried{{store, *member, node, probe, played.moves, pool, stopping}};
  raft().FallAt(1, Fall::kBefore);
  EXPECT_FALSE(hurried.Remove(kNode, supervisor::Force::kNo));
  EXPECT_TRUE(member->is_stopping());
  EXPECT_LE(stopping.looks, 1);
}

TEST_F(DataNodesTest, WhoFellMeanwhileSpeaksOfNoLastCopies) {
  Must(Register());
  MakeShardOnNode();
  node.Points(kNode, ShardId(1)) = {1};
  node.on_list = [&](const std::string& address) {
    if (address != kNode) return;
    raft().SetSuccessor(RaftId(2));
    raft().TransferLeadership(RaftId(2), [](const Status&) {});
  };
  const auto removed = nodes.Remove(kNode, supervisor::Force::kNo);
  ASSERT_FALSE(removed);
  EXPECT_EQ(removed.error().code, ErrorCode::kNotLeader) << removed.error().message;
}

TEST_F(DataNodesTest, PointsWrittenDuringARemovalStayOnTheDisk) {
  Must(Register());
  MakeShardOnNode();
  node.on_list = [&](const std::string&) {
    if (!nodes.FindByTcpAddress(kNode)) node.Points(kNode, ShardId(1)) = {1};
  };
  const auto removed = nodes.Remove(kNode, supervisor::Force::kNo);
  ASSERT_FALSE(removed);
  EXPECT_NE(removed.error().message.find("keeps its data"), std::string::npos)
      << removed.error().message;
  EXPECT_EQ(node.leaves, 0);
}

TEST_F(DataNodesTest, AnUnlistedCopyKeepsTheFilesAndTheGroup) {
  Must(Register());
  MakeShardOnNode();
  const auto removed = nodes.Remove(kNode, supervisor::Force::kNo);
  ASSERT_TRUE(removed) << removed.error().message;
  EXPECT_NE(removed->warning.find("were left in place: its copy of shard 1"), std::string::npos);
  EXPECT_EQ(node.leaves, 0);
  EXPECT_TRUE(model::FindShard(*store.view()->cluster, ShardId(1)).is_live);
}

TEST_F(DataNodesTest, AShardThatTheMetadataLacksKeepsTheFiles) {
  Must(Register());
  node.Points(kNode, ShardId(77)) = {1};
  ASSERT_TRUE(nodes.Remove(kNode, supervisor::Force::kNo));
  EXPECT_EQ(node.leaves, 0);
}

TEST_F(DataNodesTest, HiddenHandoffQueuesKeepTheFiles) {
  Must(Register());
  MakeShardOnNode();
  node.HostAt("d2").hides_queues = true;
  const auto removed = nodes.Remove("d2:8088", supervisor::Force::kNo);
  ASSERT_TRUE(removed) << removed.error().message;
  EXPECT_NE(removed->warning.find("status 401"), std::string::npos);
  EXPECT_EQ(node.leaves, 0);
}

TEST_F(DataNodesTest, ANodeMayKeepItsTcpAddress) {
  const auto former = Register();
  node.on_join = [&] { return dn::NodeInfo{former->id, "new:8086", kNode}; };
  const auto updated = nodes.Update(kNode, kNode);
  ASSERT_TRUE(updated) << updated.error().message;
  EXPECT_EQ(nodes.FindByTcpAddress(kNode)->id, former->id);
  EXPECT_EQ(nodes.FindByTcpAddress(kNode)->http_address, "new:8086");
}

TEST_F(DataNodesTest, OfTwoThatMoveToOneAddressOneComesThere) {
  Must(Register());
  Must(actions->Execute(model::CreateDataNode{"d2:8086", "d2:8088"}));
  const SystemClock real;  // Other threads are waited for.
  node.on_join = [&] {
    // Time for the other one to look before this one has joined, if it could.
    (void)PollUntil(real, real.Now() + std::chrono::milliseconds(200), std::chrono::milliseconds(1),
                    [&] { return probe.asked > 1; });
    probe.is_joined = true;
    return dn::NodeInfo{nodes.FindByTcpAddress("new:8088")->id, "new:8086", "new:8088"};
  };
  DataNodes patient{{store, *member, node, probe, played.moves, pool, real}};
  std::atomic<int> moved{0};
  const auto move = [&](const std::string& from) {
    const auto updated = patient.Update(from, "new:8088");
    if (updated) ++moved;
    EXPECT_TRUE(updated ||
                updated.error().message.find("already part of cluster") != std::string::npos)
        << updated.error().message;
  };
  std::thread first(move, kNode);
  move("d2:8088");
  first.join();
  EXPECT_EQ(moved, 1);
}

TEST_F(DataNodesTest, OneThatIsAddedWhileItsRemovalEndsStays) {
  Must(Register());
  node.on_join = [&] { return dn::NodeInfo{nodes.FindByTcpAddress(kNode)->id, "d1:8086", kNode}; };
  node.on_leave = [&] { Must(Register()); };  // Just before it hears of its removal.
  EXPECT_TRUE(nodes.Remove(kNode, supervisor::Force::kNo));
  EXPECT_EQ(node.joins, 1) << "under its new id";
}

TEST_F(DataNodesTest, AnUpdateThatTheNodeDoesNotFollowIsFinishedByAddingIt) {
  const auto former = Register();
  node.on_join = [] { return Fail(ErrorCode::kRejected, "timed out"); };
  ASSERT_FALSE(nodes.Update(kNode, "new:8088"));
  ASSERT_TRUE(nodes.FindByTcpAddress("new:8088"));
  EXPECT_EQ(nodes.FindByTcpAddress("new:8088")->id, former->id);
}

}  // namespace
}  // namespace almanac::server
