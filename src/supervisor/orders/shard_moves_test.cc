// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The checks of copy-shard, remove-shard and remove-data, and what they do without a job.
// tests/data_nodes/jobs/no_loss_test.py covers the jobs.
//
// Layer: server/shards (test).
#include "supervisor/orders/shard_moves.h"

#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/apply/retention_rules.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/inventory.h"
#include "testing/kits/played_data_nodes.h"
#include "testing/kits/removal_test_kit.h"

namespace almanac::supervisor {
namespace {

constexpr const char* kA = "a:8088";
constexpr const char* kB = "b:8088";
constexpr ShardId kShard{1};

using Points = testing::sim::PointSet;

class ShardMovesTest : public ::testing::Test {
 protected:
  ShardMovesTest() {
    auto start =
        model::BootstrapCluster(model::GroupId{1}, "m:8091", "m:8089", model::kSupportedLevel);
    std::string bytes;
    EXPECT_TRUE(store.Capture(std::move(start))->WriteTo([&](std::string_view chunk) -> Status {
      bytes += chunk;
      return {};
    }));
    EXPECT_TRUE(store.RestoreSnapshot(LogIndex(1), Term(1), [&]() -> Result<std::string_view> {
      chunk_ = std::exchange(bytes, {});
      return chunk_;
    }));
    consensus = std::make_shared<server::FallibleConsensus>(RaftId(1), store);
    store.Attach(consensus);
    consensus->Lead();
    Run(model::CreateDataNode{"a:8086", kA});
    model::RetentionPolicySpec policy;
    policy.name = "rp";
    policy.replica_n = 1;
    Run(model::CreateDatabase{"db", policy});
    Run(model::CreateShardGroup{"db", "rp", 0});
    Run(model::CreateDataNode{"b:8086", kB});
    nodes.Points(kA, kShard) = {1, 2};
  }

  void Run(const model::Command& command) {
    const auto executed = store::ExecuteAndWait(store, clock, command);
    ASSERT_TRUE(executed) << executed.error().message;
  }
  [[nodiscard]] NodeId IdOf(const char* address) const {
    const model::Node* node = model::FindDataNode(*store.view()->cluster, address);
    return node == nullptr ? NodeId() : node->id;
  }
  [[nodiscard]] bool Owns(const char* address) const {
    return model::FindShard(*store.view()->cluster, kShard).owners->Contains(IdOf(address));
  }

  [[nodiscard]] model::Node NodeAt(const char* address) const {
    return *model::FindDataNode(*store.view()->cluster, address);
  }
  void ShareWithB(Points points) {
    Run(model::CopyShardOwner{kShard, IdOf(kB)});
    nodes.Points(kB, kShard) = std::move(points);
  }
  template <typename T>
  static void ExpectError(const Result<T>& result, ErrorCode code, const std::string& text) {
    ASSERT_FALSE(result) << text;
    EXPECT_EQ(result.error().code, code) << result.error().message;
    EXPECT_NE(result.error().message.find(text), std::string::npos) << result.error().message;
  }
  void ExpectBothRemovalsRefused(const std::string& text) {
    ExpectError(moves.Remove(kA, kShard, Force::kNo, {}), ErrorCode::kPrecondition, text);
    ExpectError(moves.Evacuate(NodeAt(kA), {}), ErrorCode::kPrecondition, text);
    EXPECT_NE(moves.PreviewRemove(kA, kShard, Force::kNo)->refusal.find(text), std::string::npos);
    EXPECT_NE(moves.PreviewEvacuation(kA, Force::kNo)->refusal.find(text), std::string::npos);
    EXPECT_EQ(nodes.Points(kA, kShard), (Points{1, 2}));
    EXPECT_TRUE(Owns(kA));
  }

  server::HastyClock clock;
  SeededRandom random{1};
  store::Store store{store::ProposerSettings{}, clock, random};
  std::shared_ptr<server::FallibleConsensus> consensus;
  PlayedDataCluster played{store};
  PlayedDataNodes& nodes = played.nodes;
  ShardMoves& moves = played.moves;

 private:
  std::string chunk_;
};

/// No job takes a shard of a deleted group, so the request copies it by itself.
class DeletedGroupTest : public ShardMovesTest {
 protected:
  DeletedGroupTest() { Run(model::DeleteShardGroup{"db", "rp", ShardGroupId(1)}); }
};

TEST_F(DeletedGroupTest, ACopyThatWasCutOffIsCompleted) {
  nodes.on_uploaded = [&] { nodes.Points(kB, kShard).clear(); };
  EXPECT_TRUE(moves.Copy(kA, kB, kShard, {}));
  EXPECT_EQ(nodes.Points(kB, kShard), (Points{1, 2}));
  EXPECT_TRUE(Owns(kB));
}

TEST_F(DeletedGroupTest, ACopyOntoAReplicaKeepsItsPoints) {
  ShareWithB({3});
  EXPECT_TRUE(moves.Copy(kA, kB, kShard, {}));
  EXPECT_EQ(nodes.Points(kB, kShard), (Points{1, 2, 3}));
}

TEST_F(DeletedGroupTest, ADestinationThatWasRemovedMeanwhileBecomesNoOwner) {
  const NodeId gone = IdOf(kB);
  nodes.on_list = [&](const std::string& address) {
    if (address == kA && IdOf(kB) == gone) Run(model::DeleteDataNode{gone});
  };
  ExpectError(moves.Copy(kA, kB, kShard, {}), ErrorCode::kRejected, "was removed from the cluster");
  EXPECT_FALSE(model::FindShard(*store.view()->cluster, kShard).owners->Contains(gone));
}

TEST_F(DeletedGroupTest, AStrayCopyWithPointsOfItsOwnBecomesNoReplica) {
  nodes.Points(kB, kShard) = {2, 3};
  ExpectError(moves.Copy(kA, kB, kShard, {}), ErrorCode::kRejected, "has a stray copy");
  EXPECT_FALSE(Owns(kB));
}

TEST_F(ShardMovesTest, WarnsOfAStrayCopy) {
  nodes.Points(kB, kShard) = {2, 3};
  EXPECT_THAT(moves.WarnOfStrays(IdOf(kB), kB), ::testing::HasSubstr("a stray copy of shard 1"));
  EXPECT_EQ(moves.WarnOfStrays(IdOf(kA), kA), "");
}

TEST_F(ShardMovesTest, ADrainingNodeGetsNoCopy) {
  Run(model::SetNodeDraining{IdOf(kB), true});
  ExpectError(moves.Copy(kA, kB, kShard, {}), ErrorCode::kPrecondition, "is draining");
}

TEST_F(ShardMovesTest, ANodeWithAStrayCopyKeepsItsFiles) {
  nodes.Points(kB, kShard) = {3};
  const auto evacuation = moves.Evacuate(NodeAt(kB), {});
  ASSERT_TRUE(evacuation) << evacuation.error().message;
  EXPECT_THAT(moves.CheckDeparted(NodeAt(kB), *evacuation).value_or(""),
              ::testing::HasSubstr("stray copy of shard 1"));
  EXPECT_EQ(nodes.Points(kA, kShard), (Points{1, 2}));
}

TEST_F(ShardMovesTest, ASourceWithoutTheShardHasNothingToGive) {
  nodes.HostAt(kA).copies.clear();
  ExpectError(moves.Copy(kA, kB, kShard, {}), ErrorCode::kRejected, "does not list it");
  EXPECT_THAT(moves.PreviewCopy(kA, kB, kShard)->refusal, ::testing::HasSubstr("does not list it"));
  EXPECT_FALSE(Owns(kB));
}

TEST_F(ShardMovesTest, ADryRunAcceptsADestinationThatHasTheOnlyCopy) {
  nodes.HostAt(kA).copies.clear();
  nodes.Points(kB, kShard) = {1, 2};
  EXPECT_EQ(moves.PreviewCopy(kA, kB, kShard)->refusal, "");
  EXPECT_FALSE(Owns(kB));
  EXPECT_TRUE(moves.Copy(kA, kB, kShard, {}));
  EXPECT_TRUE(Owns(kB));
}

TEST_F(ShardMovesTest, TheLastCopyStays) {
  ExpectBothRemovalsRefused("copy of shard 1");
  ShareWithB({1, 2});
  nodes.HostAt(kB).EndNode();
  ExpectBothRemovalsRefused("copy of shard 1");
}

TEST_F(ShardMovesTest, NoCopyIsLeftToAnOwnerThatIsClearedToStop) {
  ShareWithB({1, 2});
  Run(model::SetMaintenance{IdOf(kB), played.clock.WallNow().unix_nanos + model::kHour});
  ExpectBothRemovalsRefused("b:8088 is in maintenance until");
}

TEST_F(ShardMovesTest, NoCopyIsLeftToAnOwnerWhoseIndexLacksSeries) {
  ShareWithB({1, 2});
  Run(model::RecordVerdicts{.verdicts = {{.shard = kShard, .unindexed = {{IdOf(kB), 2}}}}});
  ExpectBothRemovalsRefused("b:8088 has an index that lacks series (unindexed); run `heal`");
  EXPECT_EQ(moves.PreviewRemove(kB, kShard, Force::kNo)->refusal, "") << "the damaged copy may go";
}

TEST_F(ShardMovesTest, ADeadNodeStaysWhileTheOtherOwnerRunsOnANewDisk) {
  ShareWithB({3});
  Run(model::NoteShards{{{.shard = kShard, .bytes = 1000}}});
  Run(model::RecordDisk{IdOf(kB), 0, 1, model::DiskKind::kNew});
  nodes.HostAt(kA).EndNode();
  const auto refused = moves.Evacuate(NodeAt(kA), {});
  ExpectError(refused, ErrorCode::kPrecondition,
              "may hold the only copy of shard 1: b:8088 runs on");
  EXPECT_EQ(refused.error().message.find("-force"), std::string::npos) << "it may be restarting";
}

TEST_F(ShardMovesTest, TheLastDataNodeStaysWhileItHoldsPoints) {
  Run(model::DeleteDataNode{IdOf(kB)});
  ExpectBothRemovalsRefused("copy of shard 1");
}

TEST_F(ShardMovesTest, ASecondNodeAtTheSameAddressIsNoOtherCopy) {
  ShareWithB({1, 2});
  Run(model::UpdateDataNode{IdOf(kB), "b:8086", kA});
  ExpectBothRemovalsRefused("copy of shard 1");
}

TEST_F(ShardMovesTest, NoCopyIsDeletedWhileAnyNodeIsDown) {
  ShareWithB({1, 2});
  Run(model::CreateDataNode{"c:8086", "c:8088"});
  nodes.HostAt("c:8088").EndNode();
  ExpectBothRemovalsRefused("c:8088 is down");
}

TEST_F(ShardMovesTest, AShardOfARunningJobIsLeftAlone) {
  ShareWithB({1, 2});
  Run(model::StartJob{.kind = model::JobKind::kRepair,
                      .tasks = {{.shard = kShard, .kind = model::TaskKind::kRepair}}});
  ExpectBothRemovalsRefused("jobs cancel 1");
  ExpectError(moves.Copy(kA, kB, kShard, {}), ErrorCode::kPrecondition, "jobs cancel 1");
  ExpectError(moves.Remove(kA, kShard, Force::kYes, {}), ErrorCode::kPrecondition, "jobs cancel 1");
}

TEST_F(ShardMovesTest, ACancelledJobIsNoSuccess) {
  ShareWithB({1, 2});
  const Thread canceller("canceller", [&] {
    EXPECT_TRUE(PollUntil(played.clock, played.clock.Now() + std::chrono::seconds(20),
                          std::chrono::milliseconds(1),
                          [&] { return !model::JobsOf(*store.view()->cluster).jobs.empty(); }));
    Run(model::SetJobState{model::JobId(1), model::JobState::kCancelling});
  });
  ExpectError(moves.Remove(kA, kShard, Force::kNo, {}), ErrorCode::kRejected, "was cancelled");
}

TEST_F(ShardMovesTest, ANodeStaysWhileHandoffIsQueuedOnItOrForIt) {
  ShareWithB({1, 2});
  nodes.HostAt(kA).Enqueue(IdOf(kB), kShard, {3});
  ExpectError(moves.Evacuate(NodeAt(kA), {}), ErrorCode::kPrecondition, "a:8088 has a hinted");
  ExpectError(moves.Evacuate(NodeAt(kB), {}), ErrorCode::kPrecondition, "a:8088 has a hinted");
}

TEST_F(ShardMovesTest, ADeadNodeGoesOnlyIfAnotherOwnerHasPoints) {
  ShareWithB({});
  nodes.HostAt(kA).EndNode();
  ExpectError(moves.Evacuate(NodeAt(kA), {}), ErrorCode::kPrecondition,
              "may hold the only copy of shard 1");
  nodes.Points(kB, kShard) = {1};
  const auto evacuation = moves.Evacuate(NodeAt(kA), {});
  ASSERT_TRUE(evacuation);
  EXPECT_FALSE(moves.CheckDeparted(NodeAt(kA), *evacuation)) << "so it is not wiped";
}

TEST_F(ShardMovesTest, AnInterruptedForcedRemovalIsFinishedWhenItIsRepeated) {
  ShareWithB({1});
  consensus->FallAt(1, server::Fall::kBefore);
  EXPECT_FALSE(moves.Remove(kA, kShard, Force::kYes, {}));
  EXPECT_TRUE(Owns(kA));
  consensus->Lead();
  EXPECT_TRUE(moves.Remove(kA, kShard, Force::kYes, {}));
  EXPECT_FALSE(Owns(kA));
  for (const Force force : {Force::kNo, Force::kYes}) {
    ExpectError(moves.Remove(kA, kShard, force, {}), ErrorCode::kRejected, "shard not found");
  }
}

TEST_F(ShardMovesTest, AFormerLeaderCopiesAndRemovesNothing) {
  consensus->FallAt(1, server::Fall::kBefore);
  EXPECT_FALSE(store::ExecuteAndWait(store, clock, model::CreateDatabase{"x", std::nullopt}));
  EXPECT_FALSE(moves.Copy(kA, kB, kShard, {}));
  EXPECT_FALSE(moves.Remove(kA, kShard, Force::kYes, {}));
  EXPECT_TRUE(nodes.HostAt(kB).copies.empty());
  EXPECT_FALSE(nodes.HostAt(kA).copies.empty());
}

TEST_F(ShardMovesTest, ANodeWhoseListingBlocksIsBusy) {
  std::atomic<bool> is_released{false};
  nodes.on_list = [&](const std::string& address) {
    (void)PollUntil(played.clock, played.clock.Now() + std::chrono::seconds(60),
                    std::chrono::milliseconds(5), [&] { return address != kA || is_released; });
  };
  const auto report = played.census.Refresh();
  is_released = true;
  played.census.Stop();
  ASSERT_TRUE(report);
  EXPECT_EQ((*report)->Find(IdOf(kA))->state_name(), "busy");
  EXPECT_EQ((*report)->shards->unavailable, 0U);
}

// The pool's queue holds four.
TEST_F(ShardMovesTest, MoreDataNodesThanThePoolTakesAreAskedAllTheSame) {
  for (int i = 0; i < 30; ++i) {
    const std::string host = "n" + std::to_string(i);
    nodes.Start(host);
    Run(model::CreateDataNode{host + ":8086", host + ":8088"});
  }
  WorkerPool pool{"test", 1, 4};
  const auto inventory = TakeInventory(store, played.observer, pool, played.clock, {});
  ASSERT_TRUE(inventory);
  EXPECT_TRUE(inventory->failures.empty());
}

}  // namespace
}  // namespace almanac::supervisor
