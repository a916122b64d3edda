// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/health.h"

#include <functional>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace almanac::server {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

/// The leader of three, all of them well.
HealthFacts Leader() {
  HealthFacts facts;
  facts.has_started = true;
  facts.state = NodeState::kMember;
  facts.readability = Member::Readability::kFresh;
  facts.self_http = "a:8091";
  facts.self_raft = "a:8089";
  facts.leader_http = "a:8091";
  consensus::MemberStatus raft;
  raft.self = RaftId(1);
  raft.leadership = {consensus::Role::kLeader, Term(3), RaftId(1), true};
  raft.last_index = raft.commit = raft.applied = LogIndex(50'000);
  raft.peers = {{RaftId(1), LogIndex(50'000), false, true, false},
                {RaftId(2), LogIndex(50'000), false, true, false},
                {RaftId(3), LogIndex(49'990), false, true, false}};
  facts.raft = raft;
  facts.members = {{RaftId(2), "b:8091", true, {}, false}, {RaftId(3), "c:8091", true, {}, false}};
  return facts;
}

TEST(Health, AllIsWell) {
  const Health health = Assess(Leader());
  EXPECT_EQ(health.verdict, Verdict::kOk);
  EXPECT_TRUE(health.reasons.empty());
  EXPECT_EQ(HealthJson(Leader(), true), R"({"verdict":"ok","ready":true,"reasons":[]})");
}

struct Case {
  std::string code;
  std::function<void(HealthFacts*)> spoil;
  Verdict verdict;
  bool is_ready;
};

TEST(Health, EachReasonHasItsVerdictAndAdvice) {
  const std::vector<Case> cases = {
      {"starting", [](auto* f) { f->has_started = false; }, Verdict::kDegraded, false},
      {"no-cluster", [](auto* f) { f->state = NodeState::kNew; }, Verdict::kDegraded, false},
      {"no-cluster", [](auto* f) { f->state = NodeState::kRemoved; }, Verdict::kDegraded, false},
      {"joining", [](auto* f) { f->state = NodeState::kJoining; }, Verdict::kDegraded, false},
      {"disk-full",
       [](auto* f) {
         f->state = NodeState::kJoining;
         f->raft->is_disk_full = true;
       },
       Verdict::kFail, false},
      {"disk-stalled", [](auto* f) { f->raft->is_disk_stalled = true; }, Verdict::kFail, false},
      {"disk-full", [](auto* f) { f->raft->is_disk_stalled = f->raft->is_disk_full = true; },
       Verdict::kFail, false},
      {"disk-full", [](auto* f) { f->raft->lacks_room_for_snapshot = true; }, Verdict::kFail,
       false},
      {"raft-stalled", [](auto* f) { f->is_loop_stalled = true; }, Verdict::kFail, false},
      {"directory-gone", [](auto* f) { f->is_directory_gone = true; }, Verdict::kFail, false},
      {"no-leader", [](auto* f) { f->raft->leadership = {}; }, Verdict::kFail, false},
      {"no-leader", [](auto* f) { f->raft.reset(); }, Verdict::kFail, false},
      {"left-behind",
       [](auto* f) {
         f->raft->leadership = {};
         f->members[1].is_elsewhere = true;
       },
       Verdict::kFail, false},
      {"leader-starting", [](auto* f) { f->raft->leadership.is_serving = false; },
       Verdict::kDegraded, false},
      {"leader-unnamed", [](auto* f) { f->leader_http.clear(); }, Verdict::kDegraded, false},
      {"catching-up", [](auto* f) { f->readability = Member::Readability::kStale; },
       Verdict::kDegraded, false},
      {"peer-down", [](auto* f) { f->raft->peers[1].is_active = false; }, Verdict::kDegraded, true},
      {"learner", [](auto* f) { f->raft->peers[2].is_learner = true; }, Verdict::kDegraded, true},
      {"peer-behind", [](auto* f) { f->raft->peers[2].matched = LogIndex(1); }, Verdict::kDegraded,
       true},
      {"apply-behind", [](auto* f) { f->raft->applied = LogIndex(1); }, Verdict::kDegraded, true},
      {"snapshot-failing", [](auto* f) { f->is_snapshot_failing = true; }, Verdict::kDegraded,
       true},
      {"previous-secret", [](auto* f) { f->nodes_on_previous_secret = {"d:8086"}; },
       Verdict::kDegraded, true},
      {"token-refused", [](auto* f) { f->refused_nodes = {"d:8086"}; }, Verdict::kDegraded, true},
      {"silent-nodes", [](auto* f) { f->silent_nodes = {"d:8086"}; }, Verdict::kDegraded, true},
  };
  for (const Case& each : cases) {
    SCOPED_TRACE(each.code);
    HealthFacts facts = Leader();
    each.spoil(&facts);
    const Health health = Assess(facts);
    ASSERT_EQ(health.reasons.size(), 1U);
    EXPECT_EQ(health.reasons[0].code, each.code);
    EXPECT_FALSE(health.reasons[0].advice.empty());
    EXPECT_EQ(health.verdict, each.verdict);
    EXPECT_EQ(!WhyNotReady(facts).has_value(), each.is_ready);
  }
}

TEST(Health, AServerThatIsBeingReadmittedIsReportedOnce) {
  HealthFacts facts = Leader();
  facts.members[1].http_address = facts.members[0].http_address;
  facts.raft->peers[1].is_active = false;
  facts.raft->peers[2].is_active = false;
  const Health health = Assess(facts);
  ASSERT_EQ(health.reasons.size(), 1U);
  EXPECT_NE(health.reasons[0].text.find("being re-admitted"), std::string::npos);
}

TEST(Health, ALostQuorumNamesTheVotersAndTheNextStep) {
  HealthFacts facts = Leader();
  facts.raft->leadership = {};
  facts.raft->peers.clear();
  facts.members[0].is_up = true;
  facts.members[1].is_up = false;
  const Health health = Assess(facts);
  ASSERT_EQ(health.reasons.size(), 1U);
  EXPECT_THAT(health.reasons[0].text, HasSubstr("up: a:8091, b:8091; down: c:8091"));
  // Enough are up: nothing is lost.
  EXPECT_THAT(health.reasons[0].advice, HasSubstr("compare their internal-shared-secret"));
  EXPECT_THAT(health.reasons[0].advice, Not(HasSubstr("recover")));
  facts.members[0].is_up = false;
  facts.members[0].is_empty = true;
  EXPECT_THAT(Assess(facts).reasons.at(0).text, HasSubstr("down: b:8091 (empty meta directory)"));
  const std::string advice = Assess(facts).reasons.at(0).advice;
  EXPECT_THAT(advice, HasSubstr("2 of 3 voters"));
  EXPECT_THAT(advice, HasSubstr("influxd-meta recover"));
}

TEST(Health, WhoIsInNoClusterIsToldWhyAndIsNotSentToFoundOne) {
  HealthFacts facts = Leader();
  facts.state = NodeState::kNew;
  facts.raft.reset();
  facts.join_problem = "b:8091 does not add it";
  const auto reason = WhyNotReady(facts);
  ASSERT_TRUE(reason);
  EXPECT_THAT(reason->text, HasSubstr("b:8091 does not add it"));
  EXPECT_THAT(reason->advice, HasSubstr("influxd-ctl -bind <a member> add-meta a:8091"));
  EXPECT_THAT(reason->advice, HasSubstr("only to found a new cluster"));
  facts.standing = Standing::kCalled;
  EXPECT_EQ(WhyNotReady(facts)->advice.find("found"), std::string::npos);
}

TEST(Health, StrangersAreToldTheVerdictOnly) {
  HealthFacts facts = Leader();
  facts.is_snapshot_failing = true;
  EXPECT_EQ(HealthJson(facts, false), R"({"verdict":"degraded","ready":true})");
}

}  // namespace
}  // namespace almanac::server
