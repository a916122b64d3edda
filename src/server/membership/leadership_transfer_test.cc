// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Leadership handed over at an operator's wish, and when it can't be.
//
// Layer: server/membership (test).
#include "server/membership/leadership_transfer.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "testing/kits/removal_test_kit.h"

namespace almanac::server {
namespace {

/// Lists the leader among its peers, further than all others, as the engine does.
class SelfListingConsensus final : public consensus::Consensus {
 public:
  explicit SelfListingConsensus(std::shared_ptr<consensus::Consensus> inner)
      : inner_(std::move(inner)) {}

  void Propose(std::string payload, consensus::ProposeDone done) override {
    inner_->Propose(std::move(payload), std::move(done));
  }
  void ReadBarrier(consensus::StatusDone done) override { inner_->ReadBarrier(std::move(done)); }
  void AddLearner(RaftId id, consensus::StatusDone done) override {
    inner_->AddLearner(id, std::move(done));
  }
  void Promote(RaftId id, consensus::StatusDone done) override {
    inner_->Promote(id, std::move(done));
  }
  void RemoveMember(RaftId id, consensus::StatusDone done) override {
    inner_->RemoveMember(id, std::move(done));
  }
  void TransferLeadership(RaftId target, consensus::StatusDone done) override {
    inner_->TransferLeadership(target, std::move(done));
  }
  void SetPeerAddresses(std::map<RaftId, std::string> addresses) override {
    inner_->SetPeerAddresses(std::move(addresses));
  }
  [[nodiscard]] consensus::Leadership leadership() const override { return inner_->leadership(); }
  [[nodiscard]] consensus::MemberStatus status() const override {
    consensus::MemberStatus status = inner_->status();
    const LogIndex beyond(status.last_index.value() + 1);
    status.peers.insert(status.peers.begin(), {status.self, beyond, false, true, false});
    return status;
  }

 private:
  const std::shared_ptr<consensus::Consensus> inner_;
};

class LeadershipTransferTest : public GroupOfThree {
 protected:
  LeadershipTransferTest() {
    peers.on_barrier = [](const std::string&) { return MetaIndex(9); };
  }
  Result<MemberAddress> HandTo(const std::string& http_address) {
    return TransferLeadership({*member, store, peers, clock}, http_address);
  }
  void ExpectRefusal(const std::string& http_address, ErrorCode code, const std::string& text) {
    const auto leader = HandTo(http_address);
    ASSERT_FALSE(leader);
    EXPECT_EQ(leader.error().code, code);
    EXPECT_EQ(leader.error().message, text);
  }
};

TEST_F(LeadershipTransferTest, TheNamedVoterLeads) {
  raft().SetSuccessor(RaftId(3));
  const auto leader = HandTo("n3:8091");
  ASSERT_TRUE(leader) << leader.error().message;
  EXPECT_EQ(leader->http, "n3:8091");
  EXPECT_EQ(raft().handed_to(), RaftId(3));
  ExpectRefusal("n3:8091", ErrorCode::kNotLeader, "this member is not the leader");
}

TEST_F(LeadershipTransferTest, AVoterOnLoopbackIsMeantByEachNameOfThisMachine) {
  Join("127.0.0.1");
  raft().SetSuccessor(RaftId(4));
  const auto leader = HandTo("localhost:8091");
  ASSERT_TRUE(leader) << leader.error().message;
  EXPECT_EQ(leader->http, "127.0.0.1:8091");
  EXPECT_EQ(raft().handed_to(), RaftId(4));
  raft().Lead();
  Must(actions->Execute(
      model::BeginRemoval{RaftId(4), NodeId(4), "127.0.0.1:8091", "127.0.0.1:8089", false, "r"}));
  ExpectRefusal("localhost:8091", ErrorCode::kPrecondition, "127.0.0.1:8091 is being removed");
}

TEST_F(LeadershipTransferTest, WithoutANameTheFurthestThatIsUpLeads) {
  // 3 has less than 2, which is all the same once 2 is down.
  raft().SetJustDied(RaftId(3));
  Must(actions->Execute(model::CreateMetaNode{"n4:8091", "n4:8089", 7}));
  raft().SetSuccessor(RaftId(2));
  ASSERT_TRUE(HandTo(""));
  EXPECT_EQ(raft().handed_to(), RaftId(2));
  raft().Lead();
  raft().SetDown(RaftId(2), true);
  raft().SetSuccessor(RaftId(3));
  ASSERT_TRUE(HandTo(""));
  EXPECT_EQ(raft().handed_to(), RaftId(3));
}

TEST_F(LeadershipTransferTest, WithoutANameTheLeaderIsNotChosenThoughItIsTheFurthest) {
  store.Attach(std::make_shared<SelfListingConsensus>(store.consensus()));
  raft().SetSuccessor(RaftId(2));
  const auto leader = HandTo("");
  ASSERT_TRUE(leader) << leader.error().message;
  EXPECT_EQ(raft().handed_to(), RaftId(2));
}

TEST_F(LeadershipTransferTest, WhoLeadsAlreadyIsLeftInPeace) {
  const auto leader = HandTo("n1:8091");
  ASSERT_TRUE(leader);
  EXPECT_EQ(leader->http, "n1:8091");
  EXPECT_EQ(raft().handed_to(), RaftId());
}

TEST_F(LeadershipTransferTest, OnlyAVoterThatIsUpAndStaysMayLead) {
  Learn("n4");
  const std::string voters =
      " is not a voter of this cluster; its voters: n1:8091, n2:8091, n3:8091";
  ExpectRefusal("n4:8091", ErrorCode::kNotFound, "n4:8091" + voters);
  ExpectRefusal("n9:8091", ErrorCode::kNotFound, "n9:8091" + voters);
  raft().SetDown(RaftId(3), true);
  ExpectRefusal("n3:8091", ErrorCode::kPrecondition,
                "n3:8091 does not respond to the leader; start it first");
  Must(actions->Execute(
      model::BeginRemoval{RaftId(2), NodeId(2), "n2:8091", "n2:8089", false, "r"}));
  ExpectRefusal("n2:8091", ErrorCode::kPrecondition, "n2:8091 is being removed");
  ExpectRefusal("", ErrorCode::kPrecondition, "no other voter is up");
  EXPECT_EQ(raft().handed_to(), RaftId()) << "nothing was tried";
}

TEST_F(LeadershipTransferTest, WhereNobodyTakesItOverTheLeaderStays) {
  ExpectRefusal("n2:8091", ErrorCode::kUnavailable,
                "n2:8091 did not take over leadership in time; n1:8091 is still the leader");
  EXPECT_TRUE(member->leadership().is_serving);
}

TEST_F(LeadershipTransferTest, TheAnswerComesOnceTheNewLeaderServes) {
  int asked = 0;
  peers.on_barrier = [&](const std::string& address) -> Result<MetaIndex> {
    EXPECT_EQ(address, "n2:8091");
    if (++asked < 3) return Fail(ErrorCode::kUnavailable, "no leader");
    return MetaIndex(9);
  };
  raft().SetSuccessor(RaftId(2));
  ASSERT_TRUE(HandTo("n2:8091"));
  EXPECT_EQ(asked, 3);
}

TEST_F(LeadershipTransferTest, ALeaderThatNeverServesIsNoSuccess) {
  peers.on_barrier = nullptr;
  raft().SetSuccessor(RaftId(2));
  ExpectRefusal("n2:8091", ErrorCode::kUnknownOutcome,
                "n2:8091 is the leader but is not serving yet");
}

TEST_F(LeadershipTransferTest, AServerThatStopsDoesNotWaitForTheNewLeader) {
  int asked = 0;
  peers.on_barrier = [&](const std::string&) -> Result<MetaIndex> {
    ++asked;
    member->Stop(clock.Now());
    return Fail(ErrorCode::kUnavailable, "no leader");
  };
  raft().SetSuccessor(RaftId(2));
  ExpectRefusal("n2:8091", ErrorCode::kClosed, "server closed");
  EXPECT_EQ(asked, 1);
}

TEST_F(LeadershipTransferTest, AnotherOneThanTheNamedIsNoSuccess) {
  raft().SetSuccessor(RaftId(2));
  ExpectRefusal("n3:8091", ErrorCode::kUnavailable,
                "n3:8091 did not stay leader; n2:8091 is now the leader");
}

}  // namespace
}  // namespace almanac::server
