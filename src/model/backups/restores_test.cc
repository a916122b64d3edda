// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/backups/restores.h"

#include <gtest/gtest.h>

#include "model/apply/apply.h"

namespace almanac::model {
namespace {

struct BackupRecords : ::testing::Test {
  static constexpr std::int64_t kOneDay = 86'400'000'000'000;

  void StartAt(FeatureLevel level) { cluster = BootstrapCluster(GroupId{1}, "m:1", "m:2", level); }
  bool Commit(const Command& command) {
    const auto applied = Apply(cluster, command, entry);
    cluster = applied.next;
    return applied.outcome.ok();
  }
  bool Begin(const std::string& source, ShardId ids_above) {
    return Commit(BeginRestore{.source = source, .runner = 1, .ids_above = ids_above});
  }
  /// Returns the name of the backup whose doubts are on record afterwards.
  std::string Record(const std::string& name, const std::string& selection, std::uint64_t doubts) {
    EXPECT_TRUE(Commit(RecordBackup{.name = name, .selection = selection, .doubts = doubts}));
    return RestoresOf(*cluster).doubtful.value_or(DoubtfulBackup()).name;
  }

  std::shared_ptr<const Cluster> cluster;
  EntryContext entry;
};

TEST_F(BackupRecords, OnlyANewRestoreRaisesTheShardIds) {
  StartAt(FeatureLevel::kEvidence);
  EXPECT_TRUE(Begin("a", ShardId(500)));
  EXPECT_TRUE(Begin("a", ShardId(900)));
  EXPECT_TRUE(Begin("b", ShardId(7)));
  EXPECT_FALSE(Begin("c", kRestoreIdFloorMax.Next()));
  EXPECT_EQ(cluster->public_state().max_shard_id, ShardId(500));
  EXPECT_FALSE(IsReservedByRestore(*cluster, ShardId(499)));
}

TEST_F(BackupRecords, AnEarlierLevelStoresNothingNew) {
  StartAt(FeatureLevel::kDatabaseMoves);
  EXPECT_TRUE(Begin("a", ShardId(500)));
  EXPECT_EQ(cluster->public_state().max_shard_id, ShardId());
  EXPECT_EQ(Record("a", "", 0), "");
  EXPECT_EQ(Record("b", "", 1), "");
  EXPECT_FALSE(RestoresOf(*cluster).last_complete_cluster_time);
}

TEST_F(BackupRecords, DoubtsStayUntilABackupCoversThem) {
  StartAt(FeatureLevel::kEvidence);
  EXPECT_EQ(Record("a", "", 1), "a");
  EXPECT_EQ(Record("b", "-db x", 1), "a");
  EXPECT_EQ(Record("c", "-db x", 0), "a");
  EXPECT_EQ(Record("d", "", 0), "");
  EXPECT_EQ(Record("e", "-db x", 1), "e");
  EXPECT_EQ(Record("f", "-db y", 0), "e");
  EXPECT_EQ(Record("g", "-db x", 0), "");
}

TEST_F(BackupRecords, ClusterTimeCorrectsAClockThatWasAhead) {
  StartAt(FeatureLevel::kEvidence);
  entry.wall_now = WallTime{160 * kOneDay};
  entry.cluster_time = kOneDay;
  Record("a", "", 0);
  const Restores& restores = RestoresOf(*cluster);
  EXPECT_EQ(restores.LastCompleteBackupAt(102 * kOneDay, 3 * kOneDay), 100 * kOneDay);
  EXPECT_EQ(restores.LastCompleteBackupAt(170 * kOneDay, 71 * kOneDay), 100 * kOneDay);
  // The clock was right, and the cluster has been stopped for most of the time since.
  EXPECT_EQ(restores.LastCompleteBackupAt(170 * kOneDay, 2 * kOneDay), 160 * kOneDay);
}

}  // namespace
}  // namespace almanac::model
