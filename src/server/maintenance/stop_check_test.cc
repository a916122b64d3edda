// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/maintenance/stop_check.h"

#include <functional>
#include <memory>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"
#include "model/jobs/shard_jobs.h"
#include "supervisor/fitness/claims.h"
#include "supervisor/losses/copy_review.h"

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
      supervisor::DataNodeReport& report = census_.nodes.emplace_back();
      report.node = node;
      report.listing = std::make_shared<const supervisor::ShardListing>(
          supervisor::ShardListing{{}, 0, now_, census_.cluster});
      report.activity =
          std::make_shared<const supervisor::NodeActivity>(supervisor::NodeActivity{now_});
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
  supervisor::DataNodeReport& Self() { return census_.nodes.at(0); }
  supervisor::DataNodeReport& Peer() { return census_.nodes.at(1); }
  supervisor::DataNodeReport& Third() { return census_.nodes.at(2); }
  void Queue(supervisor::DataNodeReport* holder, const supervisor::DataNodeReport& target) const {
    supervisor::NodeActivity activity{now_};
    activity.pending.emplace(target.node.id, ShardId(1));
    holder->activity = std::make_shared<const supervisor::NodeActivity>(activity);
  }
  StopObstacles Check(const supervisor::DataNodeReport& node) const {
    return CheckDataNodeStop(Judged(), node.node.id);
  }
  [[nodiscard]] supervisor::fitness::Judge Judged() const {
    return supervisor::fitness::Judge(
        supervisor::fitness::Evidence{census_, *census_.cluster, WallTime(), now_});
  }
  void Doubt(model::DoubtCause cause) {
    Commit(model::NoteCopies{{{.shard = ShardId(1), .node = Peer().node.id, .opened = {{cause}}}}});
  }
  void Review() {
    census_.review = std::make_shared<const supervisor::CopyReview>(supervisor::ReviewCopies(
        census_.review ? *census_.review : supervisor::CopyReview(), census_));
  }
  void Mark(const supervisor::DataNodeReport& node) {
    Commit(model::SetMaintenance{node.node.id, model::kHour});
  }
  void Repair(std::int64_t at) {
    model::EntryContext entry;
    entry.wall_now = WallTime{at};
    const model::StartJob start{.kind = model::JobKind::kRepair,
                                .tasks = {{.shard = ShardId(1), .kind = model::TaskKind::kRepair}}};
    census_.cluster = model::Apply(census_.cluster, start, entry).next;
    Commit(model::AdvanceTask{model::JobsOf(*census_.cluster).last_id, 0, model::TaskStep::kQueued,
                              model::TaskStep::kFinished, model::TaskResult::kDone});
  }

  const Instant now_ = Instant() + std::chrono::hours(1);
  supervisor::CensusReport census_{
      model::BootstrapCluster(model::GroupId{1}, "m:8091", "m:8089"), {}, nullptr};
};

TEST_F(DataStopTest, ANodeWithABrokenLogMayStopAlthoughTheOtherOwnerHasMissedWrites) {
  Doubt(model::DoubtCause::kMissedWrites);
  Review();
  EXPECT_EQ(CodesOf(Check(Self())), Codes{"last-replica"});
  supervisor::NodeActivity activity{now_};
  activity.statistics.shards[ShardId(1)].log_errors = 1;
  Self().activity = std::make_shared<const supervisor::NodeActivity>(activity);
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
  Peer().state = supervisor::DataNodeState::kDown;
  EXPECT_EQ(CodesOf(Check(Self())), Codes{"last-replica"});
}

TEST_F(DataStopTest, EveryFaultOfTheOtherOwnerIsAnObstacleThatForceDoesNotCover) {
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
  const supervisor::CensusReport healthy = census_;
  const std::vector<std::pair<std::string, std::function<void()>>> faults = {
      {"is down", [&] { Peer().state = supervisor::DataNodeState::kDown; }},
      {"is hung", [&] { Peer().is_hung = true; }},
      {"is catching up", [&] { Peer().is_catching_up = true; }},
      {"is starting", [&] { Peer().is_starting = true; }},
      {"has lost its list", [&] { Peer().is_detached = true; }},
      {"has not listed",
       [&] {
         Peer().listing = std::make_shared<const supervisor::ShardListing>(
             supervisor::ShardListing{{}, 0, now_ - std::chrono::seconds(1), census_.cluster});
       }},
      {"has not received", [&] { Queue(&Third(), Peer()); }},
      {"has not received",
       [&] {
         Queue(&Third(), Peer());
         Third().state = supervisor::DataNodeState::kDown;
       }},
      {"may lack writes", [&] { Doubt(model::DoubtCause::kDroppedHandoff); }},
      {"may lack writes", [&] { Doubt(model::DoubtCause::kMissedWrites); }},
      {"runs on a new or old disk",
       [&] {
         Commit(model::NoteShards{{{.shard = ShardId(1), .bytes = 1000}}});
         Commit(model::RecordDisk{Peer().node.id, 0, 1, model::DiskKind::kNew});
       }},
      {"is in maintenance until 1970-01-01T01:00:00Z, marked by", [&] { Mark(Peer()); }}};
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
  Mark(Third());
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
  Third().activity =
      std::make_shared<const supervisor::NodeActivity>(supervisor::NodeActivity{Instant()});
  EXPECT_EQ(CodesOf(Check(Self())), Codes{"no-evidence"});
  Third().state = supervisor::DataNodeState::kDown;
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
}

TEST_F(DataStopTest, HiddenQueuesAreRefusedAtOnceWithTheSetting) {
  Third().activity_problem = "HTTP 401";
  EXPECT_FALSE(Check(Self()).at(0).is_permanent);
  Third().hides_statistics = true;
  EXPECT_TRUE(Check(Self()).at(0).is_permanent);
  EXPECT_THAT(Check(Self()).at(0).text, HasSubstr("debug-user"));
}

TEST_F(DataStopTest, DroppedHandoffKeepsOnlyTheOtherOwnersFromStopping) {
  Doubt(model::DoubtCause::kDroppedHandoff);
  EXPECT_THAT(Check(Self()).at(0).text, HasSubstr("run `influxd-ctl entropy repair 1`"));
  EXPECT_EQ(CodesOf(Check(Peer())), Codes{});
}

TEST_F(DataStopTest, ADropThatAnEarlierLeaderNotedNeedsARepairUnderThisOne) {
  Commit(model::NoteShards{{{.shard = ShardId(1), .has_dropped_handoff = true}}});
  Repair(99);
  Review();
  EXPECT_EQ(CodesOf(Check(Self())), Codes{"last-replica"});
  EXPECT_EQ(CodesOf(Check(Peer())), Codes{"last-replica"});
  Repair(101);
  Review();
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
}

TEST_F(DataStopTest, AMergeKeepsTheOwnersOfItsDatabaseUntilItsClaimExpires) {
  Commit(model::AcquireLease{supervisor::fitness::ClaimLeaseName("db", 3), NodeId(77), 10});
  EXPECT_EQ(CodesOf(Check(Self())), Codes{"job"});
  EXPECT_EQ(CodesOf(Check(Third())), Codes{});
  const supervisor::fitness::Judge later(
      supervisor::fitness::Evidence{census_, *census_.cluster, WallTime{10}, now_});
  EXPECT_EQ(CodesOf(CheckDataNodeStop(later, Self().node.id)), Codes{});
}

TEST_F(DataStopTest, TheNodeMayBeDownButNotCatchingUp) {
  Self().is_catching_up = true;
  EXPECT_EQ(CodesOf(Check(Self())), Codes{"catching-up"});
  Self().state = supervisor::DataNodeState::kDown;
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
}

TEST_F(DataStopTest, UnreplicatedShardsAreAnOutageOutsideTheMonitorDatabase) {
  AddDatabase(std::string(datanode::kMonitorDatabaseName), 1);
  EXPECT_EQ(CodesOf(Check(Self())), Codes{});
  Commit(model::SetMinReplicas{.replicas = 1});
  Commit(model::SetPlacementRule{.rule = model::PlacementRule::kSpread});
  AddDatabase("single", 1);
  const StopObstacles obstacles = Check(Self());
  ASSERT_EQ(CodesOf(obstacles), Codes{"unreplicated"});
  EXPECT_THAT(obstacles[0].text, HasSubstr("of database single"));
  EXPECT_TRUE(obstacles[0].is_outage() && obstacles[0].is_permanent);
}

TEST_F(DataStopTest, AJobDependsOnItsDestinationAndOnEveryOwner) {
  Commit(model::StartJob{
      .tasks = {{.shard = ShardId(1), .source = Self().node.id, .destination = Third().node.id}}});
  for (const supervisor::DataNodeReport& node : census_.nodes)
    EXPECT_EQ(CodesOf(Check(node)), Codes{"job"});
}

TEST_F(DataStopTest, OwnQueuesBlockTheMarkOnlyIfTheirTargetIsDown) {
  Queue(&Third(), Peer());
  EXPECT_EQ(CodesOf(Check(Third())), Codes{});
  EXPECT_EQ(CodesOf(CheckOwnQueues(Judged(), Third().node.id)), Codes{"own-queues"});
  Peer().state = supervisor::DataNodeState::kDown;
  EXPECT_EQ(CodesOf(Check(Third())), Codes{"own-queues"});
}

TEST_F(DataStopTest, OnlyQueuesWithTrafficInThisIncarnationAreRemovable) {
  supervisor::NodeActivity activity{now_};
  activity.statistics.handoff.queues = {{{Peer().node.id, ShardId(1)}, {.succeeded = 1}},
                                        {{Peer().node.id, ShardId(2)}, {.bytes_written = 9}},
                                        {{Peer().node.id, ShardId(3)}, {.disk_bytes = 90}}};
  Self().activity = std::make_shared<const supervisor::NodeActivity>(activity);
  EXPECT_EQ(CountRemovableQueues(Self()), 2U);
  EXPECT_EQ(CountRemovableQueues(Peer()), 0U);
  Self().state = supervisor::DataNodeState::kDown;
  EXPECT_EQ(CountRemovableQueues(Self()), 0U);
}

TEST(ServerStop, TheQuorumCountsNeitherTheServerNorThoseInMaintenance) {
  std::vector<VoterFact> voters = {
      {NodeId(1), "a", true}, {NodeId(2), "b", true}, {NodeId(3), "c", true}};
  EXPECT_EQ(CodesOf(CheckServerStop(voters, NodeId(1))), Codes{});
  voters[1].maintenance = "b is in maintenance";
  EXPECT_THAT(CheckServerStop(voters, NodeId(1)).at(0).text,
              HasSubstr("b is in maintenance; wait"));
  EXPECT_EQ(CodesOf(CheckServerStop(voters, NodeId(1))), Codes{"quorum"});
  EXPECT_EQ(CodesOf(CheckServerStop(voters, NodeId(2))), Codes{});
  voters[1] = {NodeId(2), "b", false};
  EXPECT_THAT(CheckServerStop(voters, NodeId(1)).at(0).text, HasSubstr("b is down or behind"));
  EXPECT_EQ(CodesOf(CheckServerStop(voters, NodeId(9))), Codes{}) << "a learner";
  voters.erase(voters.begin() + 1);
  const StopObstacles obstacles = CheckServerStop(voters, NodeId(1));
  ASSERT_EQ(CodesOf(obstacles), Codes{"few-voters"});
  EXPECT_TRUE(obstacles[0].is_outage() && obstacles[0].is_permanent);
}

}  // namespace
}  // namespace almanac::server
