// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What would be lost with a data node.
//
// Layer: model (test).
#include "model/last_copies.h"

#include <memory>
#include <vector>

#include <gtest/gtest.h>

#include "model/apply/apply.h"

namespace almanac::model {
namespace {

using Shards = std::vector<ShardId>;

/// Two data nodes, 1 and 2, and a group whose shards have `replicas` owners each.
class LastCopies : public testing::Test {
 protected:
  void Start(std::uint32_t replicas, const std::string& database = "db") {
    RetentionPolicySpec policy;
    policy.name = "rp";
    policy.replica_n = replicas;
    Run(CreateDataNode{"d1:8086", "d1:8088"});
    Run(CreateDataNode{"d2:8086", "d2:8088"});
    Run(CreateDatabase{database, policy});
    Run(CreateShardGroup{database, "rp", 0});
  }
  void Run(const Command& command) {
    const Applied applied = Apply(cluster_, command, EntryContext{});
    ASSERT_TRUE(applied.outcome.ok()) << applied.outcome.error;
    cluster_ = applied.next;
  }
  Shards On(std::uint64_t node) const { return LastCopiesOn(*cluster_, NodeId(node)); }

  const Cluster& cluster() const { return *cluster_; }

 private:
  std::shared_ptr<const Cluster> cluster_ = BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089");
};

TEST_F(LastCopies, AreThoseOfWhichNoOtherNodeHasOne) {
  Start(1);
  EXPECT_EQ(On(1).size(), 1U);
  EXPECT_EQ(On(2).size(), 1U);
  EXPECT_NE(On(1), On(2));
  EXPECT_EQ(On(3), Shards{});
}

// `update-data` to where another node is leaves two of them there.
TEST_F(LastCopies, CountOnceWhereTwoNodesHaveOneAddress) {
  Start(2);
  EXPECT_EQ(On(2), Shards{});
  Run(UpdateDataNode{NodeId(1), "d2:8086", "d2:8088"});
  for (const NodeId node : {NodeId(1), NodeId(2)}) {
    EXPECT_TRUE(IsLastCopyOn(cluster(), node, ShardId(1)));
    EXPECT_EQ(On(node.value()), Shards{}) << "the other node stays there, with the data";
  }
}

// DeleteDataNode chooses no new owner there, but ends the group: the data are gone all the same.
TEST_F(LastCopies, CountWhereNoOtherNodeOwnsAnythingOfTheGroup) {
  Start(2);
  Run(CreateDataNode{"d3:8086", "d3:8088"});
  EXPECT_EQ(On(1), Shards{});
  Run(DeleteDataNode{NodeId(1)});
  EXPECT_EQ(On(2), Shards{ShardId(1)});
  EXPECT_EQ(On(3), Shards{});
}

// Each data node makes it, with one copy: a cluster as it comes could never let a node go.
TEST_F(LastCopies, OfWhatNodesSayOfThemselvesAreNoLoss) {
  Start(1, "_internal");
  EXPECT_EQ(On(1), Shards{});
}

TEST_F(LastCopies, OfDeletedGroupsAreNoLoss) {
  Start(1);
  Run(DeleteShardGroup{"db", "rp", ShardGroupId(1)});
  EXPECT_EQ(On(1), Shards{});
}

}  // namespace
}  // namespace almanac::model
