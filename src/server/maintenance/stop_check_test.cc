// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/maintenance/stop_check.h"

#include <functional>
#include <memory>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"

namespace almanac::server {
namespace {

using Codes = std::vector<std::string>;
using ::testing::HasSubstr;

Codes CodesOf(const StopObstacles& obstacles) {
  Codes codes;
  codes.reserve(obstacles.size());
  for (const StopObstacle& obstacle : obstacles) codes.emplace_back(Name(obstacle.kind));
  return codes;
}

/// Three healthy nodes. Self() and Peer() own the only shard, and Third() owns nothing.
class DataStopTest : public ::testing::Test {
 protected:
  DataStopTest() {
    Commit(model::RaiseFeatureLevel{model::kSupportedLevel});
    for (const char* name : {"a", "b"}) Commit(model::CreateDataNode{name, name});
    AddDatabase("db", 2);
    Commit(model::CreateDataNode{"c", "c"});
    for (const model::Node& node : census_.cluster->public_state().data_nodes->nodes) {
      DataNodeReport& report = census_.nodes.emplace_back();
      report.node = node;
      report.listing =
          std::make_shared<const ShardListing>(ShardListing{{}, 0, now_, census_.cluster});
      report.activity = std::make_shared<const NodeActivity>(NodeActivity{now_});
    }
  }

  void Commit(const model::Command& command) {
    census_.cluster = model::Apply(census_.cluster, command, {}).next;
  }
  void AddDatabase(const std::string& name, std::uint32_t replicas) {
    Commit(
        model::CreateDatabase{name, model::RetentionPolicySpec{"rp", 0, model::kHour, replicas}});
    Commit(model::CreateShardGroup{name, "rp", 0});
  }
  DataNodeReport& Self() { return census_.nodes.at(0); }
  DataNodeReport& Peer() { return census_.nodes.at(1); }
  DataNodeReport& Third() { return census_.nodes.at(2); }
  void Queue(DataNodeReport* holder, const DataNodeReport& target) const {
    NodeActivity activity{now_};
    activity.pending.emplace(target.node.id, ShardId(1));
    holder->activity = std::make_shared<const NodeActivity>(activity);
  }
  StopObstacles Check(const DataNodeReport& node) const {
    return CheckDataNodeStop({census_, *census_.cluster, marked_, now_, WallTime()}, node.node.id);
  }

  const Instant now_ = Instant() + std::chrono::hours(1);
  CensusReport census_{model::BootstrapCluster(model::GroupId{1}, "m:8091", "m:8089"), {}, nullptr};
  std::set<NodeId> marked_;
};

TEST_F(DataStopTest, EveryFaultOfTheOtherOwnerIsAnObstacleThatForceDoesNotCover) {
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
  const CensusReport healthy = census_;
  const std::vector<std::pair<std::string, std::function<void()>>> faults = {
      {"is down", [&] { Peer().state = DataNodeState::kDown; }},
      {"is hung", [&] { Peer().is_hung = true; }},
      {"is catching up", [&] { Peer().is_catching_up = true; }},
      {"is catching up", [&] { Peer().is_starting = true; }},
      {"has lost its list", [&] { Peer().is_detached = true; }},
      {"has not listed",
       [&] {
         Peer().listing = std::make_shared<const ShardListing>(
             ShardListing{{}, 0, now_ - std::chrono::seconds(1), census_.cluster});
       }},
      {"has not received", [&] { Queue(&Third(), Peer()); }},
      {"has not received",
       [&] {
         Queue(&Third(), Peer());
         Third().state = DataNodeState::kDown;
       }},
      {"is in maintenance", [&] { marked_.insert(Peer().node.id); }}};
  for (const auto& [text, cause] : faults) {
    census_ = healthy;
    cause();
    const StopObstacles obstacles = Check(Self());
    ASSERT_EQ(CodesOf(obstacles), Codes{"last-replica"}) << text;
    EXPECT_THAT(obstacles[0].text, HasSubstr("shard 1 would have no complete replica: b " + text));
    EXPECT_FALSE(obstacles[0].is_outage());
  }
}

TEST_F(DataStopTest, ANodeThatSharesNoShardDoesNotMatterUnlessItHidesItsQueues) {
  marked_.insert(Third().node.id);
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
  Third().activity = std::make_shared<const NodeActivity>(NodeActivity{Instant()});
  EXPECT_EQ(CodesOf(Check(Self())), Codes{"no-evidence"});
  Third().state = DataNodeState::kDown;
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
}

TEST_F(DataStopTest, TheNodeMayBeDownButNotCatchingUp) {
  Self().is_catching_up = true;
  EXPECT_EQ(CodesOf(Check(Self())), Codes{"catching-up"});
  Self().state = DataNodeState::kDown;
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
}

TEST_F(DataStopTest, UnreplicatedShardsAreAnOutageOutsideTheMonitorDatabase) {
  AddDatabase(std::string(kMonitorDatabaseName), 1);
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
  AddDatabase("single", 1);
  const StopObstacles obstacles = Check(Self());
  ASSERT_EQ(CodesOf(obstacles), Codes{"unreplicated"});
  EXPECT_THAT(obstacles[0].text, HasSubstr("of database single"));
  EXPECT_TRUE(obstacles[0].is_outage() && obstacles[0].is_permanent());
}

TEST_F(DataStopTest, AJobDependsOnItsDestinationAndOnEveryOwner) {
  Commit(model::StartJob{
      .tasks = {{.shard = ShardId(1), .source = Self().node.id, .destination = Third().node.id}}});
  for (const DataNodeReport& node : census_.nodes) EXPECT_EQ(CodesOf(Check(node)), Codes{"job"});
}

TEST_F(DataStopTest, OwnQueuesBlockTheMarkOnlyIfTheirTargetIsDown) {
  Queue(&Third(), Peer());
  EXPECT_EQ(CodesOf(Check(Third())), Codes{});
  EXPECT_EQ(CodesOf(CheckOwnQueues(census_, Third().node.id)), Codes{"own-queues"});
  Peer().state = DataNodeState::kDown;
  EXPECT_EQ(CodesOf(Check(Third())), Codes{"own-queues"});
}

TEST(ServerStop, TheQuorumCountsNeitherTheServerNorThoseInMaintenance) {
  std::vector<VoterFact> voters = {
      {NodeId(1), "a", true}, {NodeId(2), "b", true}, {NodeId(3), "c", true}};
  EXPECT_EQ(CodesOf(CheckServerStop(voters, NodeId(1))), Codes{});
  voters[1].is_in_maintenance = true;
  EXPECT_EQ(CodesOf(CheckServerStop(voters, NodeId(1))), Codes{"quorum"});
  EXPECT_EQ(CodesOf(CheckServerStop(voters, NodeId(2))), Codes{});
  voters[1] = {NodeId(2), "b", false};
  EXPECT_THAT(CheckServerStop(voters, NodeId(1)).at(0).text, HasSubstr("b is down or behind"));
  EXPECT_EQ(CodesOf(CheckServerStop(voters, NodeId(9))), Codes{}) << "a learner";
  voters.erase(voters.begin() + 1);
  const StopObstacles obstacles = CheckServerStop(voters, NodeId(1));
  ASSERT_EQ(CodesOf(obstacles), Codes{"few-voters"});
  EXPECT_TRUE(obstacles[0].is_outage() && obstacles[0].is_permanent());
}

}  // namespace
}  // namespace almanac::server
