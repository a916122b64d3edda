// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Leases on a leader with one member: what becomes an entry, and what is answered from memory.
#include "server/leases/leases.h"

#include <gtest/gtest.h>

#include "testing/manual_clock.h"
#include "testing/single_node_consensus.h"

namespace almanac::server {
namespace {

using std::chrono::seconds;

class LeasesTest : public ::testing::Test {
 protected:
  LeasesTest() {
    const auto start =
        model::BootstrapCluster(model::GroupId{1}, "h:8091", "h:8089", model::kSupportedLevel);
    std::string bytes;
    EXPECT_TRUE(store_.Capture(start)->WriteTo([&](std::string_view chunk) -> Status {
      bytes += chunk;
      return {};
    }));
    bool given = false;
    EXPECT_TRUE(store_.RestoreSnapshot(LogIndex(1), Term(1), [&]() -> Result<std::string_view> {
      if (std::exchange(given, true)) return std::string_view();
      return bytes;
    }));
    consensus_ = std::make_shared<testing::SingleNodeConsensus>(RaftId(1), store_);
    store_.Attach(consensus_);
    consensus_->BecomeLeader();
  }

  Result<LeaseAnswer> Acquire(const std::string& name, std::uint64_t owner) {
    Result<LeaseAnswer> out = Fail(ErrorCode::kInternal, "not completed");
    leases_.Acquire(name, NodeId(owner),
                    [&](Result<LeaseAnswer> answer) { out = std::move(answer); });
    consensus_->Run();
    return out;
  }
  LeaseAnswer MustAcquire(const std::string& name, std::uint64_t owner) {
    auto answer = Acquire(name, owner);
    EXPECT_TRUE(answer) << answer.error().message;
    return answer ? *answer : LeaseAnswer{};
  }
  LogIndex Applied() { return store_.view()->applied; }

  testing::ManualClock clock_;
  SystemRandom random_;
  store::Store store_{{}, clock_, random_};
  std::shared_ptr<testing::SingleNodeConsensus> consensus_;
  store::TermWatch terms_{store_, clock_};
  Leases leases_{store_, terms_, seconds(60), clock_};
};

TEST_F(LeasesTest, WhoWasRemovedGetsNone) {
  const auto run = [&](const model::Command& command) {
    store_.ExecuteOwn(command, [](const Result<store::Executed>& done) { EXPECT_TRUE(done); });
    consensus_->Run();
  };
  run(model::CreateDataNode{"d1:8086", "d1:8088"});
  const NodeId node = store_.view()->cluster->public_state().data_nodes->nodes.at(0).id;
  EXPECT_TRUE(MustAcquire("cq", node.value()).is_granted);
  run(model::DeleteDataNode{node});
  const LogIndex before = Applied();
  const auto refused = Acquire("cq", node.value());
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message.find("was removed"), std::string::npos);
  EXPECT_EQ(Applied(), before) << "no entry is spent on it";
  clock_.Advance(seconds(61));
  EXPECT_TRUE(MustAcquire("cq", node.value() + 1).is_granted);
}

TEST_F(LeasesTest, NodeZeroIsRefusedOnlyTheContinuousQueryLease) {
  const auto refused = Acquire("continuous_querier", 0);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kInvalid);
  EXPECT_TRUE(MustAcquire("continuous_querier", 4).is_granted);
  EXPECT_TRUE(MustAcquire("other", 0).is_granted);
}

TEST_F(LeasesTest, GrantsToOneAtATime) {
  const LeaseAnswer first = MustAcquire("cq", 4);
  EXPECT_TRUE(first.is_granted);
  EXPECT_EQ(first.lease.token, Applied());
  const LogIndex before = Applied();
  const LeaseAnswer second = MustAcquire("cq", 5);
  EXPECT_FALSE(second.is_granted);
  EXPECT_EQ(second.lease, first.lease);
  EXPECT_EQ(Applied(), before) << "a refusal costs no entry";
}

TEST_F(LeasesTest, AnEarlyRenewalLastsAWholeDurationAlsoUnderANewLeader) {
  for (const bool has_election : {false, true}) {
    const std::string name = has_election ? "elected" : "steady";
    const LeaseAnswer first = MustAcquire(name, 4);
    clock_.Advance(seconds(20));
    EXPECT_EQ(MustAcquire(name, 4).lease.token, first.lease.token);
    if (has_election) {
      consensus_->LoseLeadership();
      consensus_->BecomeLeader();
    }
    clock_.Advance(seconds(59));
    EXPECT_FALSE(MustAcquire(name, 5).is_granted) << name;
    clock_.Advance(seconds(1));
    EXPECT_TRUE(MustAcquire(name, 5).is_granted) << name;
  }
}

TEST_F(LeasesTest, RenewsTheQueriersLeaseByAnEntryOnlyInTheLastHalf) {
  const LeaseAnswer first = MustAcquire("continuous_querier", 4);
  const LogIndex before = Applied();
  clock_.Advance(seconds(29));
  EXPECT_EQ(MustAcquire("continuous_querier", 4).lease, first.lease);
  EXPECT_EQ(Applied(), before);
  clock_.Advance(seconds(2));
  const LeaseAnswer renewed = MustAcquire("continuous_querier", 4);
  EXPECT_EQ(Applied(), before.Next());
  EXPECT_EQ(renewed.lease.token, first.lease.token);
  EXPECT_EQ(renewed.lease.expires_at - first.lease.expires_at, Duration(seconds(31)).count());
}

TEST_F(LeasesTest, ComesToTheNextWhenItHasRunOut) {
  const LeaseAnswer first = MustAcquire("cq", 4);
  clock_.Advance(seconds(61));
  const LeaseAnswer next = MustAcquire("cq", 5);
  EXPECT_TRUE(next.is_granted);
  EXPECT_EQ(next.lease.owner, NodeId(5));
  EXPECT_GT(next.lease.token, first.lease.token);
}

TEST_F(LeasesTest, TheWallClockMovesNothing) {
  MustAcquire("cq", 4);
  clock_.JumpWall(std::chrono::hours(24));
  EXPECT_FALSE(MustAcquire("cq", 5).is_granted);
}

TEST_F(LeasesTest, ANewLeaderShowsNoExpirationThatIsNearOrPast) {
  const LeaseAnswer first = MustAcquire("continuous_querier", 4);
  clock_.Advance(seconds(50));
  consensus_->LoseLeadership();
  consensus_
      ->BecomeLeader();  // Cluster time goes on from the last entry: the lease is young again.
  const LeaseAnswer renewed = MustAcquire("continuous_querier", 4);
  EXPECT_TRUE(renewed.is_granted);
  EXPECT_EQ(renewed.lease.token, first.lease.token);
  EXPECT_EQ(renewed.lease.expires_wall - clock_.WallNow().unix_nanos,
            Duration(seconds(60)).count());
  const LogIndex before = Applied();
  clock_.Advance(seconds(29));
  EXPECT_EQ(MustAcquire("continuous_querier", 4).lease, renewed.lease);
  EXPECT_EQ(Applied(), before);
}

TEST_F(LeasesTest, OfContendersAtOnceOneGetsIt) {
  int granted = 0;
  int refused = 0;
  for (std::uint64_t owner = 1; owner <= 20; ++owner) {
    leases_.Acquire("cq", NodeId(owner), [&](Result<LeaseAnswer> answer) {
      ASSERT_TRUE(answer);
      ++(answer->is_granted ? granted : refused);
      EXPECT_EQ(answer->lease.owner, NodeId(1));
    });
  }
  consensus_->Run();
  EXPECT_EQ(granted, 1);
  EXPECT_EQ(refused, 19);
}

TEST_F(LeasesTest, IsAskedOfTheLeader) {
  MustAcquire("cq", 4);
  consensus_->LoseLeadership();
  const auto answer = Acquire("cq", 4);
  ASSERT_FALSE(answer);
  EXPECT_TRUE(answer.error().code == ErrorCode::kNotLeader ||
              answer.error().code == ErrorCode::kUnavailable);
}

TEST_F(LeasesTest, RefusesNamesThatCannotBe) {
  EXPECT_EQ(Acquire("", 4).error().code, ErrorCode::kInvalid);
  EXPECT_EQ(Acquire(std::string(256, 'x'), 4).error().code, ErrorCode::kInvalid);
}

}  // namespace
}  // namespace almanac::server
