// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/selection.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace almanac::backup {
namespace {

constexpr std::int64_t kSavedDay = Duration(std::chrono::hours(24)).count();

/// "db" has the groups {1, 2}, {3} and the deleted {4}; "other" has {5}; "_internal" has {6}.
wire::Backup SampleBackup() {
  wire::Backup backup;
  const auto add = [&](const std::string& name, const std::vector<std::vector<unsigned>>& ids) {
    std::vector<model::ShardGroup> groups;
    for (const std::vector<unsigned>& shards : ids) {
      model::ShardGroup& group = groups.emplace_back();
      group.end_time = shards.front() * kSavedDay;
      if (shards.front() == 4) group.deleted_at = 1;
      for (const unsigned id : shards) group.shards.push_back({ShardId(id), {}, {}});
    }
    model::Database database{name, "rp", {}, {}, {}};
    database.retention_policies.Append(
        {"rp", 0, 7 * kSavedDay, 2, model::MakeShardGroups(groups), {}, {}});
    database.continuous_queries.Append({"cq", "text", {}});
    backup.state.databases.Append(database);
  };
  add("db", {{1, 2}, {3}, {4}});
  add("other", {{5}});
  add("_internal", {{6}});
  backup.state.users.Append({"ann", "hash", true, {}, {}});
  return backup;
}

RestoreSelection SelectSample(const RestoreOptions& options, bool has_all_databases = false) {
  const BackupCoverage coverage{{ShardId(2), ShardId(4), ShardId(6)}, has_all_databases};
  return SelectForRestore(SampleBackup(), coverage, options, WallTime{9 * kSavedDay}).value();
}

TEST(RestoreSelection, KeepsEveryShardOfALiveGroupWithAnArchive) {
  const RestoreSelection selection = SelectSample({});
  ASSERT_EQ(selection.databases.size(), 1U);
  const auto& groups = selection.databases[0].policies.at(0).groups;
  ASSERT_EQ(groups.size(), 1U);
  ASSERT_EQ(groups[0].shards.size(), 2U);
  EXPECT_EQ(groups[0].shards[0].source, ShardId(1));
  EXPECT_EQ(selection.databases[0].queries.size(), 1U);
  EXPECT_EQ(selection.finish.users.size(), 1U);
  EXPECT_THAT(selection.warnings, ::testing::IsEmpty());
}

TEST(RestoreSelection, TakesADatabaseWithoutArchivesOnlyFromABackupOfEverything) {
  EXPECT_EQ(SelectSample({}, true).databases.size(), 2U);
  EXPECT_EQ(SelectForRestore(SampleBackup(), {}, {"other"}, {}).error().code, ErrorCode::kNotFound);
  EXPECT_FALSE(SelectForRestore(SampleBackup(), {{}, true}, {"db", "missing"}, {}));
}

TEST(RestoreSelection, WarnsAboutWhatANewNameOrDurationLoses) {
  const RestoreSelection selection =
      SelectSample({.database = "db", .new_database = "copy", .duration = Duration(kSavedDay)});
  EXPECT_EQ(selection.databases.at(0).policies.at(0).shard_group_duration, kSavedDay);
  EXPECT_TRUE(selection.databases[0].queries.empty());
  EXPECT_TRUE(selection.finish.users.empty());
  EXPECT_THAT(selection.warnings,
              ::testing::ElementsAre(::testing::HasSubstr("1 expired shard group of db.rp"),
                                     ::testing::HasSubstr("continuous queries of db")));
}

}  // namespace
}  // namespace almanac::backup
