// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which gateways refuse reads while the owners of shard 1 change.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "model/conditions/evidence.h"
#include "supervisor/gateways/read_verdicts.h"
#include "supervisor/losses/copy_review.h"
#include "testing/kits/catching_up.h"

namespace almanac::supervisor {
namespace {

using model::TaskStep;

class IncomingCopy : public CatchingUp {
 protected:
  /// The numbers of the nodes whose gateways refuse the shard.
  std::string Refusers() {
    Step();
    report_.review = std::make_shared<const CopyReview>();
    const fitness::Judge judge({report_, *cluster_, report_.taken_at_wall});
    const ReadFacts facts{.restarted = restarted_,
                          .unowned = watch_.Update(*cluster_, verdicts_, now_),
                          .leaving = FindLeavingOwners(*cluster_)};
    verdicts_ = JudgeReads(judge, facts, verdicts_).verdicts;
    std::string nodes;
    for (const auto& [node, verdict] : verdicts_) {
      EXPECT_EQ(verdict.behind, std::vector{ShardId(1)});
      EXPECT_EQ(verdict.covered, verdict.behind);
      nodes += std::to_string(node.value());
    }
    return nodes;
  }
  void StartCopy() {
    Commit(model::StartJob{
        .tasks = {{.shard = ShardId(1), .source = NodeId(1), .destination = NodeId(3)}},
        .disks_as_of = model::DisksAsOf(*cluster_)});
    EXPECT_EQ(Refusers(), "");
    Advance(TaskStep::kQueued, TaskStep::kCopy);
  }
  void Advance(TaskStep from, TaskStep to, bool is_behind = false) {
    model::AdvanceTask command{.job = model::JobId(1), .from = from, .to = to};
    command.disks_as_of = model::DisksAsOf(*cluster_);
    command.is_behind = is_behind;
    if (to == TaskStep::kAdmit) command.owners = {.shard = ShardId(1), .add = NodeId(3)};
    Commit(command);
  }

  std::set<NodeId> restarted_;
  UnownedWatch watch_;
  std::map<NodeId, ReadVerdict> verdicts_;
};

using DisownedCopy = IncomingCopy;

TEST_F(IncomingCopy, IsRefusedBeforeAndAfterItJoinsWithAMark) {
  StartCopy();
  EXPECT_EQ(Refusers(), "3");
  Advance(TaskStep::kCopy, TaskStep::kAdmit, /*is_behind=*/true);
  EXPECT_EQ(Refusers(), "3");
}

TEST_F(IncomingCopy, IsReadOnceItHasJoinedWithoutAMark) {
  StartCopy();
  Advance(TaskStep::kCopy, TaskStep::kAdmit);
  EXPECT_EQ(Refusers(), "");
}

TEST_F(IncomingCopy, IsRefusedBesideASingleOwner) {
  Commit(model::RemoveShardOwner{ShardId(1), NodeId(2)});
  StartCopy();
  EXPECT_EQ(Refusers(), "3");
}

TEST_F(IncomingCopy, IsChangingBeforeItJoinsAndThenOnlyIfNoFitOwnerStays) {
  StartCopy();
  EXPECT_EQ(Refusers(), "3");
  EXPECT_EQ(verdicts_.at(NodeId(3)).changing, std::vector{ShardId(1)});
  Advance(TaskStep::kCopy, TaskStep::kAdmit, /*is_behind=*/true);
  EXPECT_EQ(Refusers(), "3");
  EXPECT_TRUE(verdicts_.at(NodeId(3)).changing.empty());
  Commit(model::RemoveShardOwner{ShardId(1), NodeId(2)});
  EXPECT_EQ(Refusers(), "3");
  EXPECT_EQ(verdicts_.at(NodeId(3)).changing, std::vector{ShardId(1)});
}

TEST_F(IncomingCopy, IsNotRefusedIfNoOwnerIsFit) {
  StartCopy();
  Leave(1);
  Leave(2);
  EXPECT_EQ(Refusers(), "");
}

TEST_F(DisownedCopy, StaysRefusedUntilOtherNodesKnowTheNewOwners) {
  restarted_ = {NodeId(2)};
  EXPECT_EQ(Refusers(), "2");
  Commit(model::RemoveShardOwner{ShardId(1), NodeId(2)});
  EXPECT_EQ(Refusers(), "2");
  Step(kRefusalAfterDisowning / 2);
  EXPECT_EQ(Refusers(), "2");
  Step(kRefusalAfterDisowning / 2);
  EXPECT_EQ(Refusers(), "");
  EXPECT_EQ(Refusers(), "");
}

TEST_F(DisownedCopy, IsStillReadIfItWasFit) {
  EXPECT_EQ(Refusers(), "");
  Commit(model::RemoveShardOwner{ShardId(1), NodeId(2)});
  EXPECT_EQ(Refusers(), "");
}

}  // namespace
}  // namespace almanac::supervisor
