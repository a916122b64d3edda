// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/store.h"

#include <gtest/gtest.h>

#include "model/apply/retention_rules.h"
#include "testing/manual_clock.h"
#include "testing/single_node_consensus.h"
#include "wire/command_codec.h"
#include "wire/entry_codec.h"

namespace almanac::store {
namespace {

using testing::ManualClock;
using testing::SingleNodeConsensus;

struct StoreTest : ::testing::Test {
  StoreTest() {
    model::GroupId group{};
    group[0] = 1;
    start = model::BootstrapCluster(group, "h:8091", "h:8089");
    std::string bytes;
    CheckOk(store.Capture(start)->WriteTo([&](std::string_view chunk) -> Status {
      bytes += chunk;
      return {};
    }));
    bool given = false;
    CheckOk(store.RestoreSnapshot(LogIndex(1), Term(1), [&]() -> Result<std::string_view> {
      if (std::exchange(given, true)) return std::string_view();
      return bytes;
    }));
    consensus = std::make_shared<SingleNodeConsensus>(RaftId(1), store);
    store.Attach(consensus);
    consensus->BecomeLeader();
  }
  static void CheckOk(const Status& status) { ASSERT_TRUE(status) << status.error().message; }

  /// Runs one command to its end.
  Result<Executed> Execute(const model::Command& command,
                           const std::optional<model::CommandId>& id = std::nullopt) {
    Result<Executed> out = Fail(ErrorCode::kInternal, "not completed");
    store.Execute(wire::EncodeCommand(command, id),
                  [&](Result<Executed> result) { out = std::move(result); });
    consensus->Run();
    return out;
  }

  /// The state as `from` would write it, restored into `to`.
  static void Copy(Store& from, Store& to) {
    std::string bytes;
    CheckOk(from.TakeSnapshot()->WriteTo([&](std::string_view chunk) -> Status {
      bytes += chunk;
      return {};
    }));
    bool given = false;
    CheckOk(to.RestoreSnapshot(LogIndex(9), Term(2), [&]() -> Result<std::string_view> {
      if (std::exchange(given, true)) return std::string_view();
      return bytes;
    }));
  }

  ManualClock clock;
  SeededRandom random{1};
  std::vector<NodeId> silent;
  Store store{
      {.silent_data_nodes = [this](const model::Cluster&) { return silent; }}, clock, random};
  std::shared_ptr<const model::Cluster> start;
  std::shared_ptr<SingleNodeConsensus> consensus;
};

TEST_F(StoreTest, TheFirstCommandAfterABootstrapGetsIndexThree) {
  const auto executed = Execute(model::CreateDatabase{"db", std::nullopt});
  ASSERT_TRUE(executed) << executed.error().message;
  EXPECT_EQ(executed->index, MetaIndex(3));
  EXPECT_TRUE(executed->outcome.ok());
  EXPECT_EQ(store.view()->cluster->index(), MetaIndex(3));
}

TEST_F(StoreTest, ACommandAboveTheFeatureLevelNeverReachesTheLog) {
  const auto own = [&](const model::Command& command) {
    Result<Executed> out = Fail(ErrorCode::kInternal, "not completed");
    store.ExecuteOwn(command, [&](Result<Executed> result) { out = std::move(result); });
    consensus->Run();
    return out;
  };
  const model::RaiseFeatureLevel raise{model::FeatureLevel::kMetaNodeOrder};
  const LogIndex before = store.view()->applied;
  const auto refused = own(model::ReorderMetaNodes{});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kPrecondition);
  EXPECT_FALSE(Execute(raise)) << "clients cannot send it";
  EXPECT_EQ(store.view()->applied, before);
  ASSERT_TRUE(own(raise));
  EXPECT_TRUE(own(model::ReorderMetaNodes{}));
  EXPECT_FALSE(Execute(model::ReorderMetaNodes{})) << "clients cannot send it at any level";
}

TEST_F(StoreTest, AServerStopsAtAFeatureLevelThatItLacks) {
  const std::string payload = wire::EncodeEntry(
      wire::EncodeCommand(model::RaiseFeatureLevel{model::FeatureLevel::kEnd}), {});
  const consensus::CommittedEntry entry{LogIndex(9), Term(1), payload};
  EXPECT_DEATH(store.OnCommitted({&entry, 1}), "feature level .* upgrade this node");
}

TEST_F(StoreTest, ALegacyNodeIsAMetaNodeIfItsHostVotes) {
  ASSERT_TRUE(Execute(model::CreateNode{"h:8089", 7}));
  ASSERT_TRUE(Execute(model::CreateNode{"stranger:8088", 7}));
  const model::PublicState& state = store.view()->cluster->public_state();
  ASSERT_EQ(state.meta_nodes->nodes.size(), 1U);
  EXPECT_EQ(state.meta_nodes->nodes[0].tcp_address, "h:8089");
  EXPECT_EQ(state.data_nodes->nodes.size(), 2U);
}

TEST_F(StoreTest, NewShardsGoToDataNodesThatAreHeardFrom) {
  ASSERT_TRUE(Execute(model::CreateDataNode{"d1:8086", "d1:8088"}));
  ASSERT_TRUE(Execute(model::CreateDataNode{"d2:8086", "d2:8088"}));
  ASSERT_TRUE(
      Execute(model::CreateDatabase{"db", model::RetentionPolicySpec{"rp", 0, model::kHour, 1}}));
  const std::vector<model::Node>& nodes = store.view()->cluster->public_state().data_nodes->nodes;
  const NodeId first = nodes.at(0).id;
  const NodeId second = nodes.at(1).id;
  silent = {first};
  for (int i = 0; i < 4; ++i) {
    ASSERT_TRUE(Execute(model::CreateShardGroup{"db", "rp", i * model::kHour}));
  }
  store.view()->cluster->public_state().databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      EXPECT_EQ(policy.shard_groups.size(), 4U);
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        ASSERT_EQ(group->shards.size(), 1U);
        ASSERT_EQ(group->shards[0].owners.size(), 1U);
        EXPECT_EQ(group->shards[0].owners[0].node_id, second);
      });
    });
  });
}

TEST_F(StoreTest, ARejectionIsAnOutcomeAndMovesTheIndex) {
  const auto executed = Execute(model::DropUser{"nobody"});
  ASSERT_TRUE(executed);
  EXPECT_EQ(executed->outcome.error, "user not found");
  EXPECT_EQ(executed->index, MetaIndex(3));
}

TEST_F(StoreTest, WhatMustNotReachTheLogIsRefusedBefore) {
  Result<Executed> out = Fail(ErrorCode::kInternal, "not completed");
  store.Execute("junk", [&](Result<Executed> result) { out = std::move(result); });
  ASSERT_FALSE(out);
  EXPECT_EQ(out.error().code, ErrorCode::kInvalid);
  consensus->Run();
  EXPECT_EQ(store.view()->cluster->index(), MetaIndex(2));
}

TEST_F(StoreTest, OwnCommandsAreRefusedFromClients) {
  const auto executed = Execute(model::RegisterMember{"x:1", "x:2", NodeId()});
  ASSERT_FALSE(executed);
  EXPECT_EQ(executed.error().code, ErrorCode::kInvalid);
}

TEST_F(StoreTest, ABatchAnswersEachProposerWithItsOwnIndex) {
  std::vector<MetaIndex> indexes;
  for (int i = 0; i < 3; ++i) {
    store.Execute(
        wire::EncodeCommand(model::CreateDatabase{"db" + std::to_string(i), std::nullopt}),
        [&](Result<Executed> result) { indexes.push_back(result->index); });
  }
  consensus->Run();
  EXPECT_EQ(indexes, (std::vector<MetaIndex>{MetaIndex(3), MetaIndex(4), MetaIndex(5)}));
}

TEST_F(StoreTest, LostLeadershipIsAnUnknownOutcome) {
  Result<Executed> out = Fail(ErrorCode::kInternal, "not completed");
  store.Execute(wire::EncodeCommand(model::CreateDatabase{"db", std::nullopt}),
                [&](Result<Executed> result) { out = std::move(result); });
  consensus->LoseLeadership();
  ASSERT_FALSE(out);
  EXPECT_EQ(out.error().code, ErrorCode::kUnknownOutcome);
}

TEST_F(StoreTest, AProposalThatNobodyAnswersExpiresOnce) {
  int answers = 0;
  ErrorCode code = ErrorCode::kInternal;
  store.Execute(wire::EncodeCommand(model::CreateDatabase{"db", std::nullopt}),
                [&](Result<Executed> result) {
                  ++answers;
                  if (!result) code = result.error().code;
                });
  clock.Advance(std::chrono::seconds(9));
  store.ExpireProposals();
  EXPECT_EQ(answers, 0);
  clock.Advance(std::chrono::seconds(1));
  store.ExpireProposals();
  EXPECT_EQ(answers, 1);
  EXPECT_EQ(code, ErrorCode::kUnknownOutcome);
  consensus->Run();
  EXPECT_EQ(answers, 1);
}

TEST_F(StoreTest, WithoutConsensusNothingIsOrdered) {
  store.Detach();
  Result<Executed> out = Fail(ErrorCode::kInternal, "not completed");
  store.Execute(wire::EncodeCommand(model::CreateDatabase{"db", std::nullopt}),
                [&](Result<Executed> result) { out = std::move(result); });
  ASSERT_FALSE(out);
  EXPECT_EQ(out.error().code, ErrorCode::kUnavailable);
  store.Clear();
  EXPECT_EQ(store.view()->cluster->index(), MetaIndex(1));
}

TEST_F(StoreTest, ASnapshotRestoresToTheSameDigest) {
  ASSERT_TRUE(Execute(model::CreateDatabase{"db", std::nullopt}));
  ASSERT_TRUE(Execute(model::CreateDataNode{"d:8086", "d:8088"}));
  ASSERT_TRUE(Execute(model::CreateShardGroup{"db", "autogen", 1'700'000'000'000'000'000}));
  const Digest before = store.view()->cluster->full_digest();
  Store other(ProposerSettings{}, clock, random);
  Copy(store, other);
  EXPECT_EQ(other.view()->cluster->full_digest(), before);
}

TEST_F(StoreTest, AnEntryThatNobodyCanReadIsARecordedError) {
  const MetaIndex before = store.view()->cluster->index();
  const consensus::CommittedEntry garbage{LogIndex(50), Term(2), "garbage"};
  store.OnCommitted(std::span(&garbage, 1));
  EXPECT_EQ(store.view()->cluster->index(), before.Next());
}

TEST_F(StoreTest, ClusterTimeNeverRunsBackAcrossLeaders) {
  ASSERT_TRUE(Execute(model::DropDatabase{"x"}));
  clock.Advance(std::chrono::seconds(5));
  ASSERT_TRUE(Execute(model::DropDatabase{"x"}));
  const std::int64_t first = store.view()->cluster->private_state().cluster_time;
  EXPECT_GE(first, 5'000'000'000);
  consensus->LoseLeadership();
  clock.Advance(std::chrono::hours(1));
  consensus->BecomeLeader();
  ASSERT_TRUE(Execute(model::DropDatabase{"x"}));
  const std::int64_t second = store.view()->cluster->private_state().cluster_time;
  EXPECT_GE(second, first);
  // An hour without a leader does not count: cluster time goes on from what was committed.
  EXPECT_LT(second, first + 1'000'000'000);
}

/// Its own monotonic clock has nothing to do with cluster time, and sessions would end by it.
TEST_F(StoreTest, ALeaderThatDoesNotServeYetLeavesClusterTimeWhereItIs) {
  clock.Advance(std::chrono::seconds(5));
  ASSERT_TRUE(Execute(model::DropDatabase{"x"}));
  const std::int64_t before = store.view()->cluster->private_state().cluster_time;
  store.OnLeadership(consensus::Leadership{});
  clock.Advance(std::chrono::hours(24));
  ASSERT_TRUE(Execute(model::DropDatabase{"x"}));
  EXPECT_EQ(store.view()->cluster->private_state().cluster_time, before);
}

constexpr model::ClientId kClient{7};

TEST_F(StoreTest, ARetryWhileTheFirstIsInFlightHasTheSameAnswer) {
  const std::string command =
      wire::EncodeCommand(model::CreateDatabase{"db", std::nullopt}, model::CommandId{kClient, 1});
  std::vector<MetaIndex> indexes;
  for (int i = 0; i < 3; ++i) {
    store.Execute(command, [&](Result<Executed> result) { indexes.push_back(result->index); });
  }
  store.Execute(wire::EncodeCommand(model::DropDatabase{"other"}),
                [&](Result<Executed> result) { indexes.push_back(result->index); });
  consensus->Run();
  EXPECT_EQ(indexes,
            (std::vector<MetaIndex>{MetaIndex(3), MetaIndex(3), MetaIndex(3), MetaIndex(4)}));
}

TEST_F(StoreTest, ARetryAfterALeaderChangeHasTheFirstAnswer) {
  ASSERT_TRUE(Execute(model::CreateUser{"u", "h", false}, model::CommandId{kClient, 1}));
  consensus->LoseLeadership();
  consensus->BecomeLeader();
  const auto retry = Execute(model::CreateUser{"u", "h", false}, model::CommandId{kClient, 1});
  ASSERT_TRUE(retry);
  EXPECT_EQ(retry->index, MetaIndex(3));
  EXPECT_TRUE(retry->outcome.ok()) << retry->outcome.error;
}

TEST_F(StoreTest, ARetryAfterARestoredSnapshotHasTheFirstAnswer) {
  ASSERT_TRUE(Execute(model::DropUser{"u"}, model::CommandId{kClient, 1}));
  ASSERT_TRUE(Execute(model::CreateUser{"u", "h", false}));
  Store other(ProposerSettings{}, clock, random);
  Copy(store, other);
  const auto next = std::make_shared<SingleNodeConsensus>(RaftId(1), other);
  other.Attach(next);
  next->BecomeLeader();
  Result<Executed> retry = Fail(ErrorCode::kInternal, "not completed");
  other.Execute(wire::EncodeCommand(model::DropUser{"u"}, model::CommandId{kClient, 1}),
                [&](Result<Executed> result) { retry = std::move(result); });
  next->Run();
  ASSERT_TRUE(retry);
  EXPECT_EQ(retry->outcome.error, "user not found");
  EXPECT_EQ(other.view()->cluster->index(), MetaIndex(4));
}

TEST_F(StoreTest, ReplayedEntriesComeToTheStateOfTheSnapshot) {
  Store other(ProposerSettings{}, clock, random);
  Copy(store, other);
  std::vector<std::string> entries;
  for (std::uint64_t i = 0; i < 300; ++i) {
    model::EntryContext context;
    context.cluster_time = static_cast<std::int64_t>(i) * 60'000'000'000;
    const std::uint64_t sequence = 1 + i / 7 % 40;
    context.command_id = model::CommandId{{1, static_cast<std::uint8_t>(i % 5)}, sequence, 1};
    entries.push_back(wire::EncodeEntry(
        wire::EncodeCommand(model::CreateDatabase{std::to_string(i), std::nullopt}), context));
  }
  const auto commit = [&](Store& to, std::size_t at) {
    const consensus::CommittedEntry entry{LogIndex(10 + at), Term(2), entries[at]};
    to.OnCommitted(std::span(&entry, 1));
  };
  for (std::size_t i = 0; i < entries.size(); ++i) {
    commit(store, i);
    commit(other, i);
    if (i % 50 == 0) Copy(store, other);
    ASSERT_EQ(store.view()->cluster->full_digest(), other.view()->cluster->full_digest()) << i;
  }
  EXPECT_FALSE(store.view()->cluster->private_state().sessions.empty());
}

TEST_F(StoreTest, AnUnknownSessionIsAnErrorThatMovesNothing) {
  const auto executed = Execute(model::DropDatabase{"x"}, model::CommandId{kClient, 2});
  ASSERT_TRUE(executed);
  EXPECT_EQ(executed->outcome.error, "session expired");
  EXPECT_EQ(store.view()->cluster->index(), MetaIndex(2));
}

TEST_F(StoreTest, AnIdThatNoClientCanMeanDoesNotReachTheLog) {
  for (const model::CommandId id : {model::CommandId{{}, 1, 0}, model::CommandId{kClient, 0, 0},
                                    model::CommandId{kClient, 3, 4}}) {
    const auto executed = Execute(model::DropDatabase{"x"}, id);
    ASSERT_FALSE(executed);
    EXPECT_EQ(executed.error().code, ErrorCode::kInvalid);
  }
}

}  // namespace
}  // namespace almanac::store
