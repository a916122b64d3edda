// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/causes.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/health/advice_json.h"
#include "server/health/losses.h"
#include "server/health/outage.h"

namespace almanac::server {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class Causes : public ::testing::Test {
 protected:
  Causes() {
    census_.shards = tally_;
    for (std::uint64_t id = 1; id <= 9; ++id) {
      supervisor::DataNodeReport& node = census_.nodes.emplace_back();
      node.node.id = NodeId(id);
      node.node.tcp_address = "d" + std::to_string(id) + ":8088";
    }
  }

  HealthReason& Add(const std::string& code, std::vector<NodeId> nodes = {}) {
    return reasons_.emplace_back(HealthReason{.code = code,
                                              .text = "text of " + code + "; down: some",
                                              .advice = "advice for " + code,
                                              .nodes = std::move(nodes)});
  }
  void Stop(std::uint64_t id) {
    supervisor::DataNodeReport& node = census_.nodes.at(id - 1);
    node.state = supervisor::DataNodeState::kDown;
    HealthReason& reason = Add("data-node-down", {NodeId(id)});
    reason.commands = {"influxd-ctl heal " + node.node.tcp_address};
    reason.dangerous = {DataNodeRemoval(census_, node)};
  }
  supervisor::ShardStanding& AddShard(supervisor::ShardHealth health, std::vector<NodeId> down) {
    supervisor::ShardStanding& standing = tally_->faults.emplace_back().standing;
    standing.health = health;
    standing.wanted = 2;
    standing.down = std::move(down);
    if (health == supervisor::ShardHealth::kUnavailable) ++tally_->unavailable;
    if (health == supervisor::ShardHealth::kUnderReplicated) standing.replicas = {NodeId(9)};
    return standing;
  }
  /// "code(effect,effect)" for each cause.
  [[nodiscard]] std::vector<std::string> Outline() const {
    std::vector<std::string> lines;
    for (const Cause& cause : GroupByCause(reasons_, census_)) {
      std::string effects;
      for (const HealthReason& effect : cause.effects) {
        effects.append(effects.empty() ? "" : ",").append(effect.code);
      }
      lines.push_back(cause.fault.code + "(" + effects + ")");
    }
    return lines;
  }

  std::shared_ptr<supervisor::ShardTally> tally_ = std::make_shared<supervisor::ShardTally>();
  supervisor::CensusReport census_;
  std::vector<HealthReason> reasons_;
};

TEST_F(Causes, NoHealIsOfferedWhileTooFewNodesRun) {
  AddShard(supervisor::ShardHealth::kUnderReplicated, {NodeId(1), NodeId(2)}).wanted = 8;
  Stop(1);
  Stop(2);
  const HealthReason fault = GroupByCause(reasons_, census_).at(0).fault;
  EXPECT_THAT(fault.advice, HasSubstr("first add a data node"));
  EXPECT_THAT(fault.commands, ElementsAre());
  tally_->faults.back().standing.wanted = 7;
  EXPECT_THAT(GroupByCause(reasons_, census_).at(0).fault.commands,
              ElementsAre("influxd-ctl heal"));
}

TEST_F(Causes, TwoNodesThatAreDownAreOneCause) {
  for (int i = 0; i < 10; ++i)
    AddShard(supervisor::ShardHealth::kUnavailable, {NodeId(1), NodeId(2)});
  AddShard(supervisor::ShardHealth::kUnderReplicated, {NodeId(2)});
  Add("shards-unavailable").hides_points = true;
  Add("shards-under-replicated");
  Stop(1);
  Stop(2);
  const boost::json::array causes = CausesJson(GroupByCause(reasons_, census_));
  EXPECT_EQ(boost::json::value(causes), boost::json::parse(R"([{
    "verdict": "critical", "code": "data-node-down",
    "text": "2 data nodes are down: d1:8088, d2:8088",
    "advice": "start or restart them; only if they are lost permanently, restore their replicas with heal",
    "commands": ["influxd-ctl show-shards -m", "influxd-ctl heal",
                 "influxd-ctl remove-data -force d1:8088", "influxd-ctl remove-data -force d2:8088"],
    "dangerous": [
      {"command": "influxd-ctl remove-data -force d1:8088",
       "loss": "gives up d1:8088 and the points of 10 shards that have no other readable replica"},
      {"command": "influxd-ctl remove-data -force d2:8088",
       "loss": "gives up d2:8088 and the points of 10 shards that have no other readable replica"}],
    "effects": [
      {"verdict": "critical", "code": "shards-unavailable", "text": "text of shards-unavailable"},
      {"verdict": "warning", "code": "shards-under-replicated",
       "text": "text of shards-under-replicated"}]}])"));
}

TEST_F(Causes, AHostIsOneCauseOnlyIfNoneOfItsMembersResponds) {
  const std::vector<ServerStatus> servers = {{"d1:8091", "d1:8089", false, true, false},
                                             {"d2:8091", "d2:8089", true, true, true},
                                             {"d3:8091", "d3:8089", false, true, false}};
  const auto explain = [&] {
    return ExplainOutage(GroupByCause(reasons_, census_), census_, servers);
  };
  Add("peer-down").server = "d1:8091";
  reasons_.back().dangerous = {ServerRemoval("d1:8091", "d1:8089")};
  Add("peer-down").server = "d3:8091";
  Stop(1);
  census_.nodes[0].problem = "timeout";
  census_.nodes[0].last_contact = WallTime();
  census_.taken_at_wall = WallTime{200'000'000'000};
  const std::vector<Cause> causes = explain();
  ASSERT_EQ(causes.size(), 2U);
  EXPECT_EQ(causes[0].fault.text, "host d1 has not responded for 3 minutes");
  EXPECT_THAT(causes[0].impact, HasSubstr("can still query every shard"));
  EXPECT_THAT(causes[0].errors, ElementsAre("data node d1:8088: timeout"));
  EXPECT_EQ(causes[0].effects.at(0).code, "peer-down");
  EXPECT_EQ(causes[0].fault.dangerous.size(), 2U);
  EXPECT_EQ(causes[1].fault.server, "d3:8091");

  Stop(2);
  census_.nodes[1].down_since = census_.taken_at - std::chrono::seconds(40);
  tally_->fewest_replicas = 0;
  EXPECT_EQ(explain().at(0).fault.text,
            "host d1 and data node d2:8088 have not responded for at least 40 seconds");
  EXPECT_THAT(explain().at(0).impact, HasSubstr("miss points"));

  census_.nodes[8].node.tcp_address = "d1:9088";
  EXPECT_EQ(explain().size(), 3U) << "another data node of that host responds";
}

TEST_F(Causes, NodesWhoseReplicasWereReplacedNeedNoHeal) {
  Stop(1);
  Stop(2);
  for (HealthReason& reason : reasons_) reason.commands.clear();
  const HealthReason fault = GroupByCause(reasons_, census_).at(0).fault;
  EXPECT_THAT(fault.commands, ::testing::IsEmpty());
  EXPECT_THAT(fault.advice, ::testing::EndsWith("remove them"));
}

TEST_F(Causes, AShardThatStartingTheNodeWouldNotRepairKeepsItsAdvice) {
  AddShard(supervisor::ShardHealth::kUnavailable, {NodeId(1)});
  AddShard(supervisor::ShardHealth::kUnavailable, {}).missing = {NodeId(3)};
  AddShard(supervisor::ShardHealth::kUnderReplicated, {NodeId(1)}).wanted = 3;
  Add("shards-unavailable").hides_points = true;
  Add("shards-under-replicated");
  Stop(1);
  EXPECT_THAT(Outline(),
              ElementsAre("shards-unavailable()", "data-node-down()", "shards-under-replicated()"));
}

TEST_F(Causes, CountsTheNodesThatHaveNoReasonOfTheirOwn) {
  Stop(1);
  for (std::size_t i = 1; i < 7; ++i) census_.nodes[i].state = supervisor::DataNodeState::kDown;
  AddShard(supervisor::ShardHealth::kUnderReplicated, {NodeId(7)});
  Add("shards-under-replicated");
  EXPECT_THAT(Outline(), ElementsAre("data-node-down(shards-under-replicated)"));
  EXPECT_EQ(GroupByCause(reasons_, census_).at(0).fault.text,
            "7 data nodes are down: d1:8088, d2:8088, d3:8088, d4:8088, d5:8088 and 2 more");
}

TEST_F(Causes, AFaultExplainsOnlyTheReasonsOfItsNode) {
  Add("handoff-stalled", {NodeId(1)});
  Add("handoff-stalled", {NodeId(2)});
  Add("writes-failing", {NodeId(1)});
  Add("stray-copies", {NodeId(1)});
  Add("data-node-full", {NodeId(1)});
  EXPECT_THAT(Outline(), ElementsAre("data-node-full(writes-failing,handoff-stalled)",
                                     "handoff-stalled()", "stray-copies()"));
}

TEST_F(Causes, LostFilesAndAnUnreachableReceiverAreEachOneCause) {
  AddShard(supervisor::ShardHealth::kUnavailable, {}).missing = {NodeId(3)};
  Add("shards-lost").hides_points = true;
  Add("shards-unavailable").hides_points = true;
  Add("handoff-stalled", {NodeId(2)});
  Add("handoff-stalled", {NodeId(2)});
  EXPECT_THAT(Outline(),
              ElementsAre("shards-lost(shards-unavailable)", "handoff-stalled(handoff-stalled)"));
  AddShard(supervisor::ShardHealth::kUnavailable, {NodeId(1)});
  EXPECT_THAT(Outline(), Contains("shards-unavailable()"));
}

TEST_F(Causes, ALostQuorumComesFirstAndARefusedTokenExplainsItsShards) {
  census_.nodes[0].is_refused = true;
  census_.nodes[0].state = supervisor::DataNodeState::kDown;
  AddShard(supervisor::ShardHealth::kUnavailable, {NodeId(1)});
  Add("no-leader").verdict = Verdict::kFail;
  Add("shards-unavailable").hides_points = true;
  Add("token-refused");
  EXPECT_THAT(Outline(), ElementsAre("no-leader()", "token-refused(shards-unavailable)"));
}

TEST_F(Causes, StraysOfSeveralNodesAreOneCauseWithoutCommandsForANodeThatIsDown) {
  for (std::size_t i = 0; i < 3; ++i) {
    census_.nodes[i].unowned = {{ShardId(70), 5, std::nullopt, false}};
    HealthReason& reason = Add("stray-copies");
    reason.commands = {"influxd-ctl strays"};
    AddStrayCommands(census_.nodes[i], &reason);
  }
  Stop(3);
  EXPECT_THAT(Outline(), ElementsAre("data-node-down(stray-copies)", "stray-copies()"));
  const HealthReason strays = GroupByCause(reasons_, census_).at(1).fault;
  EXPECT_THAT(strays.commands, ElementsAre("influxd-ctl strays"));
  EXPECT_THAT(strays.AllCommands(),
              ElementsAre("influxd-ctl strays", "influxd-ctl strays delete d1:8088 70",
                          "influxd-ctl strays delete d2:8088 70"));
}

TEST_F(Causes, TheLossOfARemovalIsNeverUnderstated) {
  EXPECT_THAT(DataNodeRemoval(census_, census_.nodes[0]).loss, HasSubstr("has another replica"));
  AddShard(supervisor::ShardHealth::kUnavailable, {NodeId(1)});
  EXPECT_THAT(DataNodeRemoval(census_, census_.nodes[0]).loss, HasSubstr("points of 1 shard that"));
  tally_->unavailable = supervisor::ShardTally::kFaultsMax + 1;
  EXPECT_THAT(DataNodeRemoval(census_, census_.nodes[0]).loss, HasSubstr("at least 1 shard"));
}

TEST_F(Causes, TheAdviceOfHealthIncludesItsCommands) {
  Stop(1);
  const boost::json::value reason = HealthReasonsJson(reasons_).at(0);
  EXPECT_EQ(reason.at("advice"), "advice for data-node-down");
  EXPECT_EQ(reason.at("do"),
            "advice for data-node-down; run influxd-ctl heal d1:8088; as a last resort, run "
            "influxd-ctl remove-data -force d1:8088");
}

}  // namespace
}  // namespace almanac::server
