// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/waiting_nodes.h"
#include "base/check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "server/health/outage.h"

namespace almanac::server {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

/// The hosts h1 to h3 each run a server and a data node, which have just announced themselves. The
/// leader is on h2.
class WaitingNodesTest : public ::testing::Test {
 protected:
  using Codes = std::vector<std::string>;

  WaitingNodesTest() {
    facts_.cluster =
        model::BootstrapCluster(GroupId{}, "h1:8091", "h1:8089", model::SetMaintenance::kLevel);
    facts_.instant = Instant() + 1h;
    facts_.now = WallTime{Duration(1h).count()};
    Commit(model::CreateMetaNode{"h1:8091", "h1:8089", 1});
    HealthFacts& health = facts_.health;
    health.has_started = true;
    health.state = NodeState::kMember;
    health.readability = Member::Readability::kFresh;
    health.self_http = health.leader_http = "h2:8091";
    health.raft.emplace().leadership = {consensus::Role::kLeader, Term(1), RaftId(2), true};
    for (const std::uint64_t id : {1U, 2U, 3U}) {
      const std::string host = "h" + std::to_string(id);
      supervisor::DataNodeReport& node = nodes_.emplace_back();
      node.node = {NodeId(10 + id), host + ":8086", host + ":8088", {}};
      node.uploaded_at = facts_.instant + 1h;  // It needs no listing.
      facts_.announced[host + ":8088"].time = facts_.announced[host + ":8089"].time = facts_.now;
      if (id == 2) continue;
      health.members.push_back({.id = RaftId(id),
                                .http_address = host + ":8091",
                                .is_voter = true,
                                .is_up = std::nullopt,
                                .raft_address = host + ":8089"});
      consensus::PeerProgress& peer = health.raft->peers.emplace_back();
      peer.id = RaftId(id);
      peer.is_active = true;
    }
  }

  auto& Peers() {
    CHECK(facts_.health.raft.has_value());
    return facts_.health.raft->peers;  // NOLINT(bugprone-unchecked-optional-access): CHECK.
  }
  void SetFirstServerUp(bool is_up) { Peers()[0].is_active = is_up; }
  void CutFirstHost() {
    SetFirstServerUp(false);
    nodes_[0].state = supervisor::DataNodeState::kDown;
  }
  void Commit(const model::Command& command) {
    model::EntryContext entry;
    entry.log_index = LogIndex(++index_);
    entry.wall_now = facts_.now;
    facts_.cluster = model::Apply(facts_.cluster, command, entry).next;
  }
  void MarkFirstServerUntil(std::int64_t until) {
    const NodeId node = facts_.cluster->public_state().meta_nodes->nodes.at(0).id;
    Commit(model::SetMaintenance{.node = node, .until = until});
  }

  ClusterStatus Assessed() {
    facts_.health.census = std::make_shared<const supervisor::CensusReport>(
        supervisor::CensusReport{facts_.cluster, nodes_,
                                 std::make_shared<const supervisor::ShardTally>(), facts_.instant});
    return AssessCluster(facts_);
  }
  static Codes CodesOf(const std::vector<HealthReason>& reasons) {
    Codes codes;
    for (const HealthReason& reason : reasons) codes.push_back(reason.code);
    return codes;
  }
  /// The subject of the reason's text, or nothing if there is no such reason.
  std::string Waiting() {
    for (const HealthReason& reason : Assessed().reasons) {
      if (reason.code == kWaitingNodesCode) return reason.text.substr(0, reason.text.find(" may "));
    }
    return "";
  }

  ClusterFacts facts_;
  std::vector<supervisor::DataNodeReport> nodes_;
  std::uint64_t index_ = 10;
};

TEST_F(WaitingNodesTest, TheOutageOfAHostSaysWhatHangsAndWhatEndsIt) {
  CutFirstHost();
  const ClusterStatus status = Assessed();
  const supervisor::CensusReport& census = *facts_.health.census;
  const auto causes = ExplainOutage(GroupByCause(status.reasons, census), census, status.servers);
  ASSERT_EQ(causes.size(), 1U);
  EXPECT_THAT(causes[0].impact, HasSubstr("some writes can hang"));
  EXPECT_THAT(causes[0].effects.at(0).text,
              ::testing::MatchesRegex("data nodes h2:8088, h3:8088 may be waiting for meta server "
                                      "h1:8091.*CREATE DATABASE.*until the server is back.*"));
}

TEST_F(WaitingNodesTest, AtFirstOnlyNodesWithoutAGatewayAreNamedAndLaterThoseThatAreNotHeard) {
  CutFirstHost();
  nodes_[1].gateway_start = 1;
  EXPECT_EQ(Waiting(), "data node h3:8088");
  facts_.announced.erase("h1:8089");
  EXPECT_EQ(Waiting(), "");
  std::optional<WallTime>& heard = facts_.announced["h2:8088"].time;
  heard = WallTime{heard.value_or(WallTime()).unix_nanos - Duration(21s).count()};
  EXPECT_EQ(Waiting(), "data node h2:8088");
  facts_.announced.erase("h2:8088");
  facts_.health.silent_nodes = {"h2:8086"};
  EXPECT_EQ(CodesOf(Assessed().reasons),
            (Codes{"peer-down", "data-nodes-waiting", "data-node-down"}));
  nodes_[0].down_since = facts_.instant - 4min;
  EXPECT_EQ(CodesOf(Assessed().reasons), (Codes{"peer-down", "data-node-down"}));
}

TEST_F(WaitingNodesTest, AServerOnARunningHostHoldsNodesOnlyIfTheyFallSilent) {
  SetFirstServerUp(false);
  EXPECT_EQ(Waiting(), "");
  facts_.health.silent_nodes = {"h1:8086"};
  EXPECT_EQ(Waiting(), "data node h1:8088");
}

TEST_F(WaitingNodesTest, APlannedRebootCausesNoWarningAboutOtherNodes) {
  MarkFirstServerUntil(facts_.now.unix_nanos + Duration(10min).count());
  SetFirstServerUp(false);
  facts_.health.silent_nodes = {"h3:8086"};
  EXPECT_EQ(CodesOf(Assessed().reasons), Codes{});
  EXPECT_EQ(CodesOf(Assessed().notes), (Codes{"maintenance", "data-nodes-waiting"}));
  SetFirstServerUp(true);
  EXPECT_EQ(CodesOf(Assessed().reasons), Codes{});
  MarkFirstServerUntil(0);
  EXPECT_EQ(CodesOf(Assessed().reasons), Codes{});
  EXPECT_EQ(CodesOf(Assessed().notes), Codes{});
  facts_.now.unix_nanos += Duration(1min).count();
  EXPECT_EQ(CodesOf(Assessed().reasons), Codes{"silent-nodes"});
}

TEST_F(WaitingNodesTest, FewerThanThreeServersAreANote) {
  for (const std::string servers : {"2 meta servers", "1 meta server,"}) {
    facts_.health.members.pop_back();
    Peers().pop_back();
    EXPECT_EQ(Assessed().verdict, Severity::kOk);
    EXPECT_THAT(Assessed().notes.at(0).text, HasSubstr("has only " + servers));
  }
}

}  // namespace
}  // namespace almanac::server
