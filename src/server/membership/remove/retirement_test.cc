// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// When a node wipes itself, and when it must not.
//
// Layer: server/membership (test).
#include "server/membership/remove/retirement.h"

#include "base/limits.h"
#include "base/log.h"
#include "consensus/state_files.h"
#include "testing/kits/removal_test_kit.h"

namespace almanac::server {
namespace {

class RetirementTest : public GroupOfThree {
 protected:
  RetirementTest() {
    files.SetContents(kSegment, "entries");
    files.SetContents(kStranger, "theirs");
  }
  [[nodiscard]] bool IsWiped() {
    const auto status = files.Stat(kSegment);
    return status && status->kind == FileKind::kNone;
  }
  /// As the main thread does it, until `holds`.
  bool TickUntil(const std::function<bool()>& holds) {
    SystemClock real;
    return PollUntil(real, real.Now() + std::chrono::seconds(10), std::chrono::milliseconds(1),
                     [&] {
                       retirement->Tick();
                       return holds();
                     });
  }

  const std::string kSegment = "/meta/raft/log-00000000000000000001.seg";
  const std::string kStranger = "/meta/raft/theirs";
};

TEST_F(RetirementTest, M22_OnceConfirmedItWipesItsOwnFilesAndKeepsATombstone) {
  const NodeIdentity before = member->identity();
  peers.on_confirm = [&](const std::string&, const ConfirmRemovalRequest& request) -> Status {
    EXPECT_EQ(request.group, before.group);
    EXPECT_EQ(request.raft_id, before.raft_id);
    return {};
  };
  ASSERT_TRUE(retirement->Retire());
  EXPECT_EQ(member->identity().state, NodeState::kRemoved);
  EXPECT_EQ(file->Load().value()->raft_id, before.raft_id);
  EXPECT_EQ(file->Load().value()->state, NodeState::kRemoved);
  EXPECT_TRUE(IsWiped());
  EXPECT_EQ(files.Contents(kStranger), "theirs");
  EXPECT_EQ(store.view()->cluster->index(), MetaIndex(1));
  // Again: nothing to do, nobody to ask.
  peers.on_confirm = nullptr;
  EXPECT_TRUE(retirement->Retire());
}

TEST_F(RetirementTest, M22_ACallerIsNotBelieved) {
  int asked = 0;
  peers.on_confirm = [&](const std::string&, const ConfirmRemovalRequest&) -> Status {
    ++asked;
    return Fail(ErrorCode::kExists, "still a member of the cluster");
  };
  const Status retired = retirement->Retire();
  ASSERT_FALSE(retired);
  EXPECT_EQ(retired.error().message, "still a member of the cluster");
  EXPECT_EQ(asked, 1) << "the leader has spoken";
  EXPECT_FALSE(IsWiped());
  EXPECT_EQ(member->identity().state, NodeState::kMember);
}

TEST_F(RetirementTest, M22_NobodyToAskIsNoConfirmation) {
  for (const ErrorCode code : {ErrorCode::kUnavailable, ErrorCode::kDenied, ErrorCode::kRejected,
                               ErrorCode::kUnknownOutcome}) {
    peers.on_confirm = [&](const std::string&, const ConfirmRemovalRequest&) -> Status {
      return Fail(code, "don't know");
    };
    const Status retired = retirement->Retire();
    ASSERT_FALSE(retired);
    EXPECT_EQ(retired.error().code, ErrorCode::kExists);
    EXPECT_NE(retired.error().message.find("still a member of the cluster"), std::string::npos);
    EXPECT_FALSE(IsWiped());
  }
}

TEST_F(RetirementTest, M22_ALoneNodeNeverWipesItself) {
  ASSERT_TRUE(removals->Remove({"n2:8091", false, ""}));
  ASSERT_TRUE(removals->Remove({"n3:8091", false, ""}));
  peers.on_confirm = [](const std::string&, const ConfirmRemovalRequest&) -> Status { return {}; };
  EXPECT_FALSE(retirement->Retire());
  retirement->OnRefused(RaftId(2), true, "removed");
  for (int i = 0; i < 100; ++i) retirement->Tick();
  EXPECT_FALSE(IsWiped());
}

TEST_F(RetirementTest, ARefusalAsRemovedMakesItAsk) {
  peers.on_confirm = [](const std::string&, const ConfirmRemovalRequest&) -> Status { return {}; };
  retirement->OnRefused(RaftId(2), false, "a connection that is older");
  for (int i = 0; i < 100; ++i) retirement->Tick();
  EXPECT_EQ(member->identity().state, NodeState::kMember) << "another reason, and it leads";
  retirement->OnRefused(RaftId(2), true, "raft id 1 was removed from this group");
  EXPECT_TRUE(TickUntil([&] { return member->identity().state == NodeState::kRemoved; }));
  EXPECT_TRUE(TickUntil([&] { return IsWiped(); }));
}

TEST_F(RetirementTest, OnlyARefusalThatLastsIsLogged) {
  int lines = 0;
  log::SetSink([&](log::Level,
                   std::string_view line) { lines += line.starts_with("A peer refuses") ? 1 : 0; },
               log::Level::kWarn);
  const auto refuse = [&](int seconds_later) {
    for (int i = 1; i < seconds_later; ++i) (void)clock.Now();  // A second each, as the next call.
    retirement->OnRefused(RaftId(2), false, "not_joined");
    return lines;
  };
  EXPECT_EQ(refuse(1), 0) << "it starts";
  EXPECT_EQ(refuse(3600), 0) << "and once more";
  EXPECT_EQ(refuse(1), 0);
  EXPECT_EQ(refuse(3), 1);
  EXPECT_EQ(refuse(10), 1);
  EXPECT_EQ(refuse(25), 1);
  EXPECT_EQ(refuse(26), 2) << "a line a minute";
  log::SetSink(nullptr, log::Level::kInfo);
}

TEST_F(RetirementTest, ARefusalThatTheLeaderContradictsIsForgotten) {
  std::atomic<int> asked{0};
  peers.on_confirm = [&](const std::string&, const ConfirmRemovalRequest&) -> Status {
    ++asked;
    return Fail(ErrorCode::kExists, "still a member of the cluster");
  };
  retirement->OnRefused(RaftId(2), true, "raft id 1 was removed from this group");
  EXPECT_TRUE(TickUntil([&] { return asked > 0; }));
  for (int i = 0; i < 200; ++i) retirement->Tick();
  EXPECT_EQ(asked, 1);
  EXPECT_FALSE(IsWiped());
}

TEST_F(RetirementTest, OneThatWasEnlistedAnewIsNotWipedForItsFormerSelf) {
  const ReplicaIdentity former{member->identity().group, member->identity().raft_id};
  ASSERT_TRUE(member->Retire(former));
  const EnlistRequest request{
      member->identity().group, RaftId(9), {{RaftId(2), "n2:8091", "n2:1"}}};
  ASSERT_TRUE(member->Enlist(request));
  files.SetContents(kSegment, "new entries");
  EXPECT_TRUE(member->Retire(former)) << "that one is gone already";
  EXPECT_EQ(member->identity().raft_id, RaftId(9));
  EXPECT_EQ(member->identity().state, NodeState::kJoining);
  EXPECT_FALSE(IsWiped());
}

TEST_F(RetirementTest, M22_OneThatHasNotHeardOfItsRemovalCanBeAddedAgain) {
  const EnlistRequest anew{member->identity().group, RaftId(9), {{RaftId(2), "n2:8091", "n2:1"}}};
  peers.on_confirm = [](const std::string&, const ConfirmRemovalRequest&) -> Status {
    return Fail(ErrorCode::kExists, "still a member of the cluster");
  };
  EXPECT_FALSE(retirement->Enlist(anew)) << "it is a member";
  peers.on_confirm = [](const std::string&, const ConfirmRemovalRequest& request) -> Status {
    EXPECT_EQ(request.raft_id, RaftId(1));
    return {};
  };
  ASSERT_TRUE(retirement->Enlist(anew));
  EXPECT_EQ(member->identity().raft_id, RaftId(9));
  EXPECT_TRUE(IsWiped());
}

/// One that joins, and what has come to it of the group: nothing.
class JoiningTest : public RetirementTest {
 protected:
  void Start(const NodeIdentity& identity) {
    member->Stop(clock.Now());
    Must(file->Save(identity));
    Must(joining.Start());
    retirement.emplace(RetirementEnvironment{empty, joining, peers, pool, clock});
  }
  ~JoiningTest() override { pool.Stop(); }
  /// As raft id 9, which was told that it is about to be promoted.
  void BecomeMember() {
    NodeIdentity identity = member->identity();
    identity.state = NodeState::kRemoved;
    Start(identity);
    EnlistRequest step{identity.group, RaftId(9), {{RaftId(2), "n2:8091", "n2:1"}}};
    Must(joining.Enlist(step));
    files.SetContents(kSegment, "entries");
    Must(files.MakeDirectory("/meta/raft/snapshots"));
    files.SetContents("/meta/raft/snapshots/" + consensus::SnapshotName({LogIndex(1), Term(1)}),
                      "state");
    step.step = EnlistStep::kMember;
    Must(joining.Enlist(step));
  }
  /// What its configuration tells it to join, it tries again only then.
  [[nodiscard]] bool IsNew() const { return joining.identity().state == NodeState::kNew; }

  store::Store empty{store::ProposerSettings{}, clock, random};
  consensus::StateMachine& replica = empty;
  PlayedReplicas nothing;
  Member joining{MemberOptions{"n1:8091", "n1:8089", false},
                 MemberEnvironment{empty, nothing, *directory, *file, peers, pool, clock, random}};
};

TEST_F(JoiningTest, ALearnerThatTheGroupHasForgottenAsks) {
  NodeIdentity identity = member->identity();
  identity.state = NodeState::kRemoved;
  Start(identity);
  Must(joining.Enlist({identity.group, RaftId(9), {{RaftId(2), "n2:8091", "n2:1"}}}));
  // The last that it heard. Nothing ever tells a learner that its leader has gone.
  replica.OnConfiguration({{RaftId(2), RaftId(3)}, {RaftId(9)}, {}, {}, false}, LogIndex(7));
  replica.OnLeadership({consensus::Role::kFollower, Term(2), RaftId(2), false});
  peers.on_confirm = [](const std::string&, const ConfirmRemovalRequest& request) -> Status {
    EXPECT_EQ(request.raft_id, RaftId(9));
    return {};
  };
  EXPECT_TRUE(TickUntil([&] { return IsNew(); }));
}

// Its leader fell before it was promoted, and the next one took it out.
TEST_F(JoiningTest, OneThatHeardOfItsOwnEndBeforeItVotedIsNewAgain) {
  BecomeMember();
  replica.OnConfiguration({{RaftId(2), RaftId(3)}, {}, {}, {}, false}, LogIndex(8));
  replica.OnLeadership({consensus::Role::kFollower, Term(2), RaftId(2), false});
  peers.on_confirm = [](const std::string&, const ConfirmRemovalRequest&) -> Status { return {}; };
  EXPECT_TRUE(TickUntil([&] { return IsNew(); }));
}

// It may have been promoted a moment ago: its vote would be nobody's.
TEST_F(JoiningTest, AMemberThatTakesItselfForALearnerIsEnlistedAnewOnlyIfTheGroupHasForgottenIt) {
  BecomeMember();
  replica.OnConfiguration({{RaftId(2), RaftId(3)}, {RaftId(9)}, {}, {}, false}, LogIndex(8));
  const EnlistRequest anew{joining.identity().group, RaftId(10), {{RaftId(2), "n2:8091", "n2:1"}}};
  peers.on_confirm = [](const std::string&, const ConfirmRemovalRequest& request) -> Status {
    EXPECT_EQ(request.raft_id, RaftId(9));
    return Fail(ErrorCode::kExists, "still a member of the cluster");
  };
  EXPECT_FALSE(retirement->Enlist(anew));
  EXPECT_EQ(joining.identity().raft_id, RaftId(9));
  EXPECT_FALSE(IsWiped());
  // Its promotion has failed for good.
  peers.on_confirm = [](const std::string&, const ConfirmRemovalRequest&) -> Status { return {}; };
  Must(retirement->Enlist(anew));
  EXPECT_EQ(joining.identity().raft_id, RaftId(10));
  EXPECT_TRUE(IsWiped());
}

TEST_F(JoiningTest, WhereNobodyIsKnownToAskItGivesUpOnceNoJoinCanBeUnderWay) {
  NodeIdentity identity = member->identity();
  identity.state = NodeState::kJoining;
  identity.raft_id = RaftId(9);
  const Instant begin = clock.Now();
  // Who enlisted it before it was started again is written down nowhere.
  Start(identity);
  replica.OnConfiguration({}, LogIndex());
  EXPECT_TRUE(TickUntil([&] { return IsNew(); }));
  EXPECT_GT(clock.Now() - begin, limits::kCatchUpTimeout);
}

TEST_F(RetirementTest, AWipeThatWasCutOffIsFinishedAtTheNextStart) {
  NodeIdentity tombstone = member->identity();
  tombstone.state = NodeState::kRemoved;
  Must(file->Save(tombstone));
  Member restarted(
      MemberOptions{"n1:8091", "n1:8089", false},
      MemberEnvironment{store, replicas, *directory, *file, peers, pool, clock, random});
  Must(restarted.Start());
  EXPECT_TRUE(IsWiped());
  EXPECT_EQ(files.Contents(kStranger), "theirs");
}

}  // namespace
}  // namespace almanac::server
