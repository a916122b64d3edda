// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands whose effect depends on their origin: a data node's stale SetData, and a user's
// command that needs a further permission.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"
#include "model/cluster.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class CommandOrigins : public testing::Test {
 protected:
  void SetUp() override { Reset(kSupportedLevel); }

  void Reset(FeatureLevel level) {
    cluster_ = BootstrapCluster(GroupId{1}, "m:8091", "m:8089", level);
    Must(CreateDataNode{"d:8086", "d:8088"});
    Must(CreateUser{"gone", "h", true});
    Must(CreateUser{"ann", "old", false});
    Must(CreateDatabase{"db", {}});
    Must(CreateShardGroup{"db", "autogen", 0});
  }
  Outcome Send(const Command& command, OriginKind kind, const std::string& name = "") {
    EntryContext entry;
    entry.origin = Origin{kind, name, ""};
    Applied applied = Apply(cluster_, command, entry);
    cluster_ = std::move(applied.next);
    return applied.outcome;
  }
  void Must(const Command& command) { ASSERT_EQ(Send(command, OriginKind::kToken).error, ""); }

  /// What a data node sends: the current state, followed by databases with so many shards each.
  [[nodiscard]] SetData Restoring(const std::vector<std::pair<std::string, int>>& added) const {
    PublicState cache = state();
    for (const auto& [name, shards] : added) {
      RetentionPolicy policy;
      policy.name = "restored";
      std::vector<Ref<ShardGroup>> groups;
      for (int i = 0; i < shards; ++i) {
        ShardGroup group;
        group.id = cache.max_shard_group_id = cache.max_shard_group_id.Next();
        cache.max_shard_id = cache.max_shard_id.Next();
        group.start_time = i;
        group.end_time = i + 1;
        group.shards.push_back({cache.max_shard_id, {}, {}});
        groups.emplace_back(std::move(group));
      }
      policy.shard_groups = ShardGroups::FromVector(std::move(groups));
      Database database;
      database.name = name;
      database.retention_policies.Append(std::move(policy));
      cache.databases.Append(std::move(database));
    }
    return {std::make_shared<const PublicState>(std::move(cache))};
  }
  std::string FromNode(const SetData& command) {
    return Send(command, OriginKind::kDataNode).error;
  }

  [[nodiscard]] const Cluster& cluster() const { return *cluster_; }
  [[nodiscard]] const PublicState& state() const { return cluster_->public_state(); }
  [[nodiscard]] std::vector<std::string> Names() const {
    std::vector<std::string> names;
    state().databases.ForEach([&](const Database& database) { names.push_back(database.name); });
    return names;
  }

 private:
  std::shared_ptr<const Cluster> cluster_;
};

TEST_F(CommandOrigins, AStaleRestoreAddsOnlyItsDatabases) {
  Must(CreateDatabase{"empty", {}});
  const SetData restore = Restoring({{"a", 2}, {"b", 0}});
  Must(DropUser{"gone"});
  Must(UpdateUser{"ann", "new"});
  Must(ChangeAccess{
      AccessAction::kCreateUser, "", "bob", "h", false, {{"", BitOf(Permission::kReadData)}}, {}});
  Must(DropDatabase{"db"});
  Must(CreateDatabase{"later", {}});
  for (int attempt = 0; attempt < 2; ++attempt) {
    ASSERT_EQ(FromNode(restore), "");
    EXPECT_THAT(Names(), ElementsAre("empty", "later", "a", "b"));
  }
  EXPECT_EQ(state().users.Find("gone"), nullptr);
  EXPECT_EQ(state().users.Find("ann")->hash, "new");
  EXPECT_NE(state().users.Find("bob")->grants.Find("a"), nullptr);
  EXPECT_EQ(state().max_shard_id, ShardId(3));
  EXPECT_EQ(state().max_shard_group_id, ShardGroupId(3));
  EXPECT_TRUE(FindShard(cluster(), ShardId(3)));
}

TEST_F(CommandOrigins, AStaleRestoreIsRefusedIfAnIdOrANameIsTaken) {
  const SetData restore = Restoring({{"a", 2}});
  Must(CreateDatabase{"a", {}});
  EXPECT_THAT(FromNode(restore), HasSubstr("was created"));
  Must(DropDatabase{"a"});
  Must(CreateShardGroup{"db", "autogen", 30 * kDay});
  EXPECT_THAT(FromNode(restore), HasSubstr("already assigned"));
  EXPECT_THAT(Names(), ElementsAre("db"));
}

TEST_F(CommandOrigins, AStaleRestoreCannotTakeAReservedName) {
  const SetData restore = Restoring({{"a", 1}});
  Must(BeginRestore{.source = "s", .runner = 1, .databases = {{"a"}}});
  EXPECT_THAT(FromNode(restore), HasSubstr("is being restored"));
}

TEST_F(CommandOrigins, AStaleRestoreNeverRevivesADroppedDatabase) {
  const SetData nothing = Restoring({});
  Must(CreateDatabase{"empty", {}});
  const SetData restore = Restoring({{"a", 1}});
  Must(DropDatabase{"empty"});
  EXPECT_THAT(FromNode(restore), HasSubstr("cannot be told from a dropped database"));
  EXPECT_THAT(FromNode(nothing), HasSubstr("without a restored database"));
  EXPECT_THAT(Names(), ElementsAre("db"));
}

TEST_F(CommandOrigins, EveryOtherSetDataIsVerbatim) {
  EXPECT_EQ(FromNode(Restoring({{"fresh", 0}})), "");
  EXPECT_THAT(Names(), ElementsAre("db", "fresh"));
  for (const auto& [level, kind] : {std::pair(kSupportedLevel, OriginKind::kToken),
                                    std::pair(FeatureLevel::kAccess, OriginKind::kDataNode)}) {
    Reset(level);
    const SetData restore = Restoring({{"a", 1}});
    Must(DropUser{"gone"});
    EXPECT_EQ(Send(restore, kind).error, "");
    EXPECT_NE(state().users.Find("gone"), nullptr);
  }
}

TEST_F(CommandOrigins, AUserWithoutThePermissionChangesNoExistingDatabase) {
  const RetentionPolicySpec spec{"short", 0, 0, 1};
  EXPECT_NE(Send(CreateDatabase{"db", spec}, OriginKind::kUser, "ann").error, "");
  EXPECT_EQ(state().databases.Find("db")->default_retention_policy, "autogen");
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(Send(CreateDatabase{"new", spec}, OriginKind::kUser, "ann").error, "");
  }
  EXPECT_EQ(Send(CreateDatabase{"db", spec}, OriginKind::kUser, "gone").error, "");
  Reset(FeatureLevel::kAccess);
  EXPECT_EQ(Send(CreateDatabase{"db", spec}, OriginKind::kUser, "ann").error, "");
}

TEST_F(CommandOrigins, AShorterDurationNeedsDropDatabase) {
  UpdateRetentionPolicy shorter;
  shorter.database = "db";
  shorter.duration = 30 * kDay;
  EXPECT_THAT(Send(shorter, OriginKind::kUser, "ann").error, HasSubstr("DropDatabase"));
  EXPECT_EQ(Send(shorter, OriginKind::kUser, "gone").error, "");
  shorter.duration = 31 * kDay;
  EXPECT_EQ(Send(shorter, OriginKind::kUser, "ann").error, "");
}

}  // namespace
}  // namespace almanac::model
