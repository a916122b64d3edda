// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The rules of re-admission, one test each; and how an empty server tells that it is not new.
//
// Layer: server/membership (test).
#include "server/membership/join/readmission_plan.h"

#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "server/membership/call_watch.h"

namespace almanac::server {
namespace {

/// Voters 1 (the leader) to 5, all listed; 3 has come back empty and has proved the secret.
class ReadmissionPlan : public ::testing::Test {
 protected:
  using Action = ReadmissionAction;

  ReadmissionPlan() {
    raft.self = RaftId(1);
    raft.commit = raft.last_index = LogIndex(1000);
    raft.configuration.voters = {RaftId(1)};
    for (const std::string name : {"n2", "n3", "n4", "n5"}) {
      const RaftId id = Register(name);
      Run(model::CreateMetaNode{name + ":8091", name + ":8089", 7});
      raft.configuration.voters.push_back(id);
      raft.peers.push_back({id, raft.commit, false, name != "n3", false});
    }
  }
  std::uint64_t Run(const model::Command& command) {
    const model::Applied applied = model::Apply(cluster, command, {});
    EXPECT_TRUE(applied.outcome.ok()) << applied.outcome.error;
    cluster = applied.next;
    return applied.outcome.value;
  }
  RaftId Register(const std::string& name) {
    return RaftId(Run(model::RegisterMember{name + ":8091", name + ":8089", NodeId()}));
  }
  /// Raft id 6 is a learner at n3 and has caught up.
  void AddSuccessor() {
    seen = {.occupant = Occupant::kMember, .id = Register("n3")};
    raft.configuration.learners = {seen.id};
    raft.peers.push_back({seen.id, raft.commit, true, true, false});
  }
  consensus::PeerProgress& Peer(std::uint64_t id) {
    return *std::ranges::find(raft.peers, RaftId(id), &consensus::PeerProgress::id);
  }
  [[nodiscard]] ReadmissionStep Next(const std::string& name = "n3") const {
    return NextReadmissionStep(*cluster, raft, {name + ":8091", name + ":8089"}, seen);
  }
  static ReadmissionStep Step(Action action, std::uint64_t id = 0) { return {action, RaftId(id)}; }

  std::shared_ptr<const model::Cluster> cluster =
      model::BootstrapCluster(model::GroupId{1}, "n1:8091", "n1:8089");
  consensus::MemberStatus raft;
  AddressProbeResult seen{.occupant = Occupant::kEmpty, .id = {}, .has_proved_secret = true};
};

TEST_F(ReadmissionPlan, TheOldVoterGoesAfterTheLearnerHasCaughtUpAndBeforeItVotes) {
  EXPECT_EQ(Next(), Step(Action::kEnlist));
  seen = {.occupant = Occupant::kMember, .id = Register("n3")};
  EXPECT_EQ(Next(), Step(Action::kAddLearner, 6));
  raft.configuration.learners = {RaftId(6)};
  raft.peers.push_back({RaftId(6), LogIndex(10), true, true, false});
  EXPECT_EQ(Next(), Step(Action::kAwaitCatchUp, 6));
  Peer(6).matched = LogIndex(990);
  EXPECT_EQ(Next(), Step(Action::kRemoveVoter, 3));
  std::erase(raft.configuration.voters, RaftId(3));
  EXPECT_EQ(Next(), Step(Action::kPromote, 6));
  raft.configuration.voters.push_back(RaftId(6));
  EXPECT_EQ(Next(), Step(Action::kDiscard, 3));
  EXPECT_EQ(ReadmissionsUnderWay(*cluster).size(), 1U);
  Run(model::ForgetMember{RaftId(3)});
  EXPECT_EQ(Next(), Step(Action::kNothing));
  EXPECT_TRUE(ReadmissionsUnderWay(*cluster).empty());
}

TEST_F(ReadmissionPlan, NothingBeginsWithoutTheSecret) {
  seen.has_proved_secret = false;
  seen.is_requested = true;
  EXPECT_EQ(Next().action, Action::kAwaitSecret);
}

TEST_F(ReadmissionPlan, TheQuorumExcludesTheLostVoter) {
  Peer(3).is_active = true;
  Peer(4).is_active = false;
  EXPECT_EQ(Next().action, Action::kEnlist);
  Peer(5).is_active = false;
  EXPECT_EQ(Next().action, Action::kAwaitQuorum);
}

TEST_F(ReadmissionPlan, OneServerAtATime) {
  const AddressProbeResult empty = seen;
  AddSuccessor();
  seen = empty;
  EXPECT_EQ(Next("n4").action, Action::kAwaitTurn);
  std::erase(raft.configuration.voters, RaftId(3));
  EXPECT_EQ(Next("n4").action, Action::kAwaitTurn);
  Peer(6).is_active = false;
  EXPECT_EQ(Next("n4").action, Action::kEnlist) << "a successor that is down blocks no other";
}

TEST_F(ReadmissionPlan, ARemovedServerIsNotReadmitted) {
  EXPECT_EQ(Next("n9").action, Action::kRefuseRemoved) << "not on record";
  seen.occupant = Occupant::kUnjoined;
  EXPECT_EQ(Next().action, Action::kRefuseRemoved) << "its directory says that it was removed";
  seen.occupant = Occupant::kEmpty;
  Run(model::DeleteMetaNode{NodeId(2)});
  EXPECT_EQ(Next().action, Action::kRefuseRemoved) << "its meta node was deleted";
  seen.is_requested = true;
  EXPECT_EQ(Next().action, Action::kEnlist);
  Run(model::BeginRemoval{RaftId(3), NodeId(), "n3:8091", "n3:8089", true, "r"});
  EXPECT_EQ(Next().action, Action::kRefuseRemoved) << "its removal is under way";
}

TEST_F(ReadmissionPlan, AVoterThatStillAnswersIsNotRemoved) {
  AddSuccessor();
  Peer(3).is_active = true;
  EXPECT_EQ(Next().action, Action::kAwaitSilence);
  Peer(3).matched = LogIndex(998);
  EXPECT_EQ(Next().action, Action::kRemoveVoter) << "heard a moment ago, but not since";
}

TEST_F(ReadmissionPlan, TheOldDirectoryMayReturnWhileItsIdentityVotes) {
  AddSuccessor();
  seen.id = RaftId(3);
  Peer(6).is_active = false;
  EXPECT_EQ(Next(), Step(Action::kDiscard, 6));
  std::erase(raft.configuration.voters, RaftId(3));
  EXPECT_EQ(Next().action, Action::kAwaitServer);
}

TEST_F(ReadmissionPlan, ASuccessorThatIsEmptiedGetsAnotherId) {
  AddSuccessor();
  std::erase(raft.configuration.voters, RaftId(3));
  seen = {.occupant = Occupant::kEmpty, .id = {}};
  EXPECT_EQ(Next(), Step(Action::kEnlist));
  seen = {.occupant = Occupant::kMember, .id = Register("n3")};
  EXPECT_EQ(Next(), Step(Action::kDiscard, 6));
  Run(model::ForgetMember{RaftId(6)});
  EXPECT_EQ(Next(), Step(Action::kAddLearner, 7));
}

TEST(CallWatch, OnlyAProvedCallCountsForGood) {
  const auto at = [](int second) { return Instant(std::chrono::seconds(100 + second)); };
  CallWatch watch(std::chrono::seconds(3));
  watch.Begin(at(0));
  EXPECT_EQ(watch.standing(at(2)), Standing::kListening);
  EXPECT_EQ(watch.standing(at(3)), Standing::kSettled);
  watch.Hear(false, at(4));
  EXPECT_EQ(watch.standing(at(6)), Standing::kCalled);
  EXPECT_EQ(watch.standing(at(7)), Standing::kSettled);
  watch.Hear(true, at(8));
  EXPECT_EQ(watch.standing(at(1000)), Standing::kCalled);
}

}  // namespace
}  // namespace almanac::server
