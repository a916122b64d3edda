// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The classification of shards, from reports that are written by hand.
#include <gtest/gtest.h>

#include "datanode/marker.h"
#include "supervisor/fitness/standing.h"

namespace almanac::supervisor {
namespace {

class ClassifyTest : public ::testing::Test {
 protected:
  static constexpr ShardId kId{1};
  static constexpr Instant kEarly{std::chrono::seconds(100)};
  static constexpr Instant kLate{std::chrono::seconds(200)};

  ClassifyTest() {
    for (std::uint64_t id = 1; id <= 3; ++id) report.nodes.emplace_back().node.id = NodeId(id);
  }

  static model::Shard OwnedBy(const std::vector<std::uint64_t>& ids) {
    std::vector<model::ShardOwner> owners;
    owners.reserve(ids.size());
    for (const std::uint64_t id : ids) owners.push_back({NodeId(id), {}});
    return {kId, owners, {}};
  }
  /// Metadata with `count` groups, each with one shard like `shard`, numbered from 1.
  static std::shared_ptr<const model::Cluster> ClusterWith(model::Shard shard,
                                                           std::uint64_t count = 1,
                                                           const std::string& name = "db") {
    std::vector<model::ShardGroup> groups(count);
    for (std::uint64_t i = 0; i < count; ++i) {
      shard.id = ShardId(i + 1);
      groups[i].id = ShardGroupId(i + 1);
      groups[i].shards = {shard};
    }
    model::RetentionPolicy policy;
    policy.name = "rp";
    policy.replica_n = 2;
    policy.shard_groups = model::MakeShardGroups(std::move(groups));
    model::Database database;
    database.name = name;
    database.retention_policies = model::NamedList<model::RetentionPolicy>::FromVector({policy});
    model::PublicState state = model::EmptyCluster()->public_state();
    state.databases = model::NamedList<model::Database>::FromVector({database});
    return std::make_shared<const model::Cluster>(state, model::EmptyCluster()->private_state());
  }
  void List(std::size_t position, std::vector<ListedCopy> copies, Instant at,
            const model::Shard& then) {
    report.nodes[position].listing = std::make_shared<const ShardListing>(
        ShardListing{std::move(copies), 0, at, ClusterWith(then)});
  }

  [[nodiscard]] ShardStanding Classified(const model::Shard& shard, std::uint32_t replica_n) const {
    return Classify(fitness::Judge(report), shard, replica_n);
  }

  CensusReport report{model::EmptyCluster(), {}, nullptr};
};

TEST_F(ClassifyTest, ADeadOwnerIsNoReplicaButABusyOneIs) {
  report.nodes[0].state = DataNodeState::kBusy;
  EXPECT_EQ(Classified(OwnedBy({1, 2}), 2).health, ShardHealth::kHealthy);
  report.nodes[0].state = DataNodeState::kDown;
  EXPECT_EQ(Classified(OwnedBy({1, 2}), 2).health, ShardHealth::kUnderReplicated);
  EXPECT_EQ(Classified(OwnedBy({1}), 1).health, ShardHealth::kUnavailable);
}

TEST_F(ClassifyTest, AnEmptiedDiskStaysUnknownUntilItsNewMarkerIsRecorded) {
  const NodeId node(1);
  const std::uint64_t recorded = NextEpoch(0, std::uint64_t{7} << 40U);
  model::PrivateState state = model::EmptyCluster()->private_state();
  state.disks = std::make_shared<const model::Disks>(model::Disks{{{node, recorded}}});
  report.cluster = std::make_shared<const model::Cluster>(
      ClusterWith(OwnedBy({1, 2}))->public_state(), std::move(state));
  const auto list = [&](const ShardListing* previous, bool has_marker) {
    std::map<ShardId, datanode::HeldShard> held;
    held[kId].size_bytes = 1000;
    if (has_marker) held[datanode::MarkerOf(NextEpoch(recorded, 1))].size_bytes = 1;
    auto listing = std::make_shared<ShardListing>();
    listing->cluster = report.cluster;
    listing->Fill(node, held, previous, kLate);
    return report.nodes[0].listing = listing;
  };
  list(nullptr, true);
  EXPECT_TRUE(fitness::Judge(report).OfNode(node).Has(fitness::Condition::kDiskUnknown));
  list(list(nullptr, false).get(), true);
  EXPECT_TRUE(IsDisplaced(*report.cluster, report.nodes[0], kId));
}

TEST_F(ClassifyTest, ACopyIsAStrayOnlyIfItsNodeDidNotOwnItWhenItWasListed) {
  const auto with_nodes = [](const std::shared_ptr<const model::Cluster>& cluster) {
    model::PublicState state = cluster->public_state();
    state.data_nodes =
        model::Ref(model::NodeList{{{NodeId(1), "", "a", {}}, {NodeId(2), "", "b", {}}}});
    return std::make_shared<const model::Cluster>(state, cluster->private_state());
  };
  const auto strays = [&](const model::Shard& then, const model::Shard& now, const char* database) {
    const ShardListing listing{{{kId, 5, false, kEarly}, {ShardId(70), 5, false, kEarly}},
                               10,
                               kEarly,
                               with_nodes(ClusterWith(then, 1, database))};
    return DescribeStrays(
        "b", FindUnownedCopies(*with_nodes(ClusterWith(now, 1, database)), NodeId(2), listing));
  };
  const std::string only_unknown = "b holds a stray copy of shard 70, which no query reads";
  EXPECT_EQ(strays(OwnedBy({1}), OwnedBy({1}), "db"),
            "b holds stray copies of shards 1, 70, which no query reads");
  EXPECT_EQ(strays(OwnedBy({1, 2}), OwnedBy({1}), "db"), only_unknown);
  EXPECT_EQ(strays(OwnedBy({1}), OwnedBy({1, 2}), "db"), only_unknown);
  EXPECT_EQ(strays(OwnedBy({}), OwnedBy({}), "db"), only_unknown) << "the leader adopts it";
  EXPECT_EQ(strays(OwnedBy({1}), OwnedBy({1}), "_internal"), only_unknown);
}

TEST_F(ClassifyTest, AFactorAboveTheNumberOfNodesIsNoFault) {
  EXPECT_EQ(Classified(OwnedBy({1, 2, 3}), 5).health, ShardHealth::kHealthy);
  EXPECT_EQ(Classified(OwnedBy({1, 2}), 5).wanted, 3U);
}

TEST_F(ClassifyTest, RepeatedAndUnregisteredOwnersDoNotCount) {
  EXPECT_EQ(Classified(OwnedBy({1, 1}), 2).health, ShardHealth::kUnderReplicated);
  EXPECT_EQ(Classified(OwnedBy({9}), 1).health, ShardHealth::kOwnerless);
  EXPECT_EQ(Classified(OwnedBy({}), 1).health, ShardHealth::kOwnerless);
}

TEST_F(ClassifyTest, AnUnlistedCopyIsMissingOnlyIfTheNodeShouldHaveHadIt) {
  const model::Shard shard = OwnedBy({1, 2});
  List(0, {}, kLate, shard);
  List(1, {}, kLate, shard);
  EXPECT_EQ(Classified(shard, 2).health, ShardHealth::kHealthy) << "never written";
  List(0, {{kId, 6, false, kEarly}}, kLate, shard);
  EXPECT_EQ(Classified(shard, 2).health, ShardHealth::kHealthy) << "only an empty write";
  List(0, {{kId, 70, false, kEarly}}, kLate, shard);
  EXPECT_EQ(Classified(shard, 2).missing, std::vector<NodeId>{NodeId(2)});
  List(1, {}, kEarly, shard);
  EXPECT_FALSE(Classified(shard, 2).unconfirmed.empty()) << "listed during the first write";
  EXPECT_EQ(Classified(shard, 2).health, ShardHealth::kHealthy);
  List(1, {}, kLate, OwnedBy({1}));
  EXPECT_EQ(Classified(shard, 2).health, ShardHealth::kHealthy) << "no owner when listed";
  List(1, {{kId, 0, true, kEarly}}, kLate, shard);
  EXPECT_EQ(Classified(shard, 2).health, ShardHealth::kUnderReplicated) << "unreadable";
}

TEST_F(ClassifyTest, AnOwnerIsMissingIfOnlyAnotherNodeHasPoints) {
  const model::Shard shard = OwnedBy({1});
  report.cluster = ClusterWith(shard);
  List(0, {}, kLate, shard);
  List(1, {{kId, 70, false, kEarly}}, kLate, shard);
  EXPECT_EQ(Classified(shard, 1).health, ShardHealth::kHealthy) << "a job works on the copy";
  report.nodes[1].node.tcp_address = "b:8088";
  report.nodes[1].unowned = {{kId, 70, model::CopyOrigin::kFormerOwner}};
  EXPECT_EQ(Classified(shard, 1).health, ShardHealth::kUnavailable);
  report.shards = std::make_shared<const ShardTally>(fitness::TallyShards(report));
  EXPECT_EQ(RescueCommands(report), std::vector<std::string>{"influxd-ctl strays merge b:8088 1"});
  report.nodes[1].unowned[0].is_refused = true;
  EXPECT_EQ(Classified(shard, 1).health, ShardHealth::kHealthy) << "another shard's copy";
  report.nodes[1].unowned = {{kId, 0, std::nullopt}};
  EXPECT_EQ(Classified(shard, 1).health, ShardHealth::kHealthy) << "an empty copy";
}

TEST_F(ClassifyTest, UsageCountsEachPointOnceAndIgnoresCopiesThatAreNotOwned) {
  const model::Shard shard = OwnedBy({1, 2});
  report.cluster = ClusterWith(shard, 2);
  List(0, {{ShardId(1), 100, false, kEarly}, {ShardId(2), 30, false, kEarly}}, kLate, shard);
  List(1, {{ShardId(1), 90, false, kEarly}, {ShardId(2), 40, false, kEarly}}, kLate, shard);
  List(2, {{ShardId(1), 5000, false, kEarly}}, kLate, shard);
  const NamedSize size = fitness::TallyShards(report).databases.at(0).total;
  EXPECT_EQ(std::tuple(size.name, size.bytes, size.all_bytes), std::tuple("db", 140U, 260U));
  EXPECT_FALSE(SeriesOfDatabases(report));
  EXPECT_FALSE(RatesOfDatabases(report));

  for (const std::size_t node : {0U, 1U}) {
    NodeActivity activity{kLate};
    activity.statistics.database_series["db"] = 7 + node;
    activity.workload.rates.emplace();
    activity.shard_rates = {{ShardId(1), 10}, {ShardId(2), node == 0 ? 2 : 1}, {ShardId(70), 99}};
    report.nodes[node].activity = std::make_shared<const NodeActivity>(activity);
  }
  EXPECT_EQ(SeriesOfDatabases(report), (std::map<std::string, std::uint64_t>{{"db", 8}}));
  EXPECT_EQ(RatesOfDatabases(report), (std::map<std::string, double>{{"db", 12}}));
}

TEST(StrayCommands, MergeOnlyWhatTheMetadataKnows) {
  const UnownedCopy known{ShardId(1), 5, std::nullopt};
  const UnownedCopy swept{ShardId(2), 5, model::CopyOrigin::kFormerOwner};
  const UnownedCopy unknown{ShardId(70), 5, std::nullopt, false};
  EXPECT_EQ(StrayMergeCommand("b:1", {swept}) + StrayDeleteCommand("b:1", {known, swept}), "");
  EXPECT_EQ(StrayMergeCommand("b:1", {known, swept}), "influxd-ctl strays merge b:1");
  EXPECT_EQ(StrayMergeCommand("b:1", {known, unknown}), "influxd-ctl strays merge b:1 1");
  EXPECT_EQ(StrayDeleteCommand("b:1", {known, unknown}), "influxd-ctl strays delete b:1 70");
  EXPECT_EQ(AdviseOnStrays("b:1", {unknown}).find("merge"), std::string::npos);
  EXPECT_EQ(StrayMergeCommand("$(b)':1", {known}), "influxd-ctl strays merge '$(b)'\\'':1'");
}

TEST_F(ClassifyTest, TheTallyCountsEveryFaultAndListsABoundedNumber) {
  report.cluster = ClusterWith(OwnedBy({1}), ShardTally::kFaultsMax + 1);
  const ShardTally tally = fitness::TallyShards(report);
  EXPECT_EQ(tally.under_replicated, ShardTally::kFaultsMax + 1);
  EXPECT_EQ(tally.faults.size(), ShardTally::kFaultsMax);
  report.cluster = ClusterWith(OwnedBy({1}), 1, "_internal");
  EXPECT_EQ(fitness::TallyShards(report).total, 0U);
}

TEST_F(ClassifyTest, AnOwnerlessShardBelongsToTheLiveNodeWithTheLargestCopy) {
  const model::Shard shard = OwnedBy({});
  report.cluster = ClusterWith(shard);
  for (std::size_t i = 0; i < 3; ++i) List(i, {{kId, 10 + i, false, kEarly}}, kLate, shard);
  report.nodes[2].state = DataNodeState::kDown;
  EXPECT_EQ(fitness::TallyShards(report).ownerless_files.at(kId), NodeId(2));
}

}  // namespace
}  // namespace almanac::supervisor
