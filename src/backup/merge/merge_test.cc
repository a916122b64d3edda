// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a merge reads from a backup, and where it would write it.
//
// Layer: backup.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <libdeflate.h>

#include "backup/merge/merge_plan.h"
#include "backup/merge/misplaced_points.h"
#include "backup/merge/shard_values.h"
#include "backup/store/directory_store.h"
#include "base/check.h"
#include "datanode/partial_write.h"
#include "testing/faulty_file_system.h"
#include "tsm/file_writer.h"

namespace almanac::backup {
namespace {

using ::testing::ElementsAre;

/// Each key has `value` at the times 1 to 4.
std::string MergedFile(const std::vector<std::string>& keys, std::uint64_t value) {
  std::string file;
  tsm::FileWriter writer(tsm::AppendTo(&file));
  const tsm::Column column{tsm::ValueType::kInteger, {1, 2, 3, 4}, std::vector(4, value), ""};
  for (const std::string& key : keys) CHECK(writer.Add(key, column).has_value());
  CHECK(writer.Finish().has_value());
  return file;
}

model::ShardGroup MergedGroup(unsigned id, std::int64_t start, std::int64_t end) {
  return {ShardGroupId(id), start, end, {}, {}, {{ShardId(id), {}, {}}}, {}};
}

model::PublicState MergedState(std::vector<model::ShardGroup> groups, std::int64_t duration = 0) {
  model::Database database{"db", "rp", {}, {}, {}};
  database.retention_policies.Append(
      {"rp", duration, 10, 1, model::MakeShardGroups(std::move(groups)), {}, {}});
  model::PublicState state;
  state.databases.Append(database);
  return state;
}

class MergeTest : public ::testing::Test {
 protected:
  MergeTest() {
    CHECK(files_.MakeDirectory("/d"));
    saved_.store = OpenDirectory(files_, "/d");
    saved_.metadata.state = MergedState({MergedGroup(1, 0, 10), MergedGroup(2, 10, 20)});
  }

  /// Gives shard 1 an archive as InfluxDB writes it, with files of these names and contents.
  void Save(const std::vector<std::pair<std::string, std::string>>& members) {
    std::string tar;
    for (const auto& [name, content] : members) {
      tar += tsm::TarHeader("db/rp/1/" + name, content.size()) + content;
      tar += tsm::TarPadding(content.size());
    }
    tar += tsm::TarEndMark();
    std::string gzip(2 * tar.size(), '\0');
    libdeflate_compressor* compressor = libdeflate_alloc_compressor(1);
    gzip.resize(
        libdeflate_gzip_compress(compressor, tar.data(), tar.size(), gzip.data(), gzip.size()));
    libdeflate_free_compressor(compressor);
    CHECK(ReplaceFile(files_, "/d", "a.tar.gz", gzip));
    saved_.archives[ShardId(1)] = {{"db", "rp", ShardId(1), "a.tar.gz", 0, {}}};
  }

  [[nodiscard]] MergeSource source() const { return SelectMergeSources(saved_, selection_).at(0); }

  /// Each value as "measurement time=value".
  std::vector<std::string> Read() {
    std::vector<std::string> seen;
    const Status read = reader_.Read(source(), &rejections_, [&](const SelectedValues& values) {
      for (std::size_t i = 0; i < values.column.size(); ++i) {
        seen.push_back(values.measurement + " " + std::to_string(values.column.times[i]) + "=" +
                       std::to_string(values.column.values[i]));
      }
      return Status();
    });
    CHECK(read.has_value());
    return seen;
  }

  testing::FaultyFileSystem files_;
  ShardFileOptions options_{files_, "/d"};
  SavedBackup saved_;
  MergeSelection selection_{{"db", "", ShardId(), {}}, {}, "db", ""};
  model::PublicState live_ = MergedState({});
  MergeReader reader_{saved_, selection_, options_, live_, WallTime{103}};
  Rejections rejections_;
};

TEST_F(MergeTest, SelectsOnlyShardsWhoseGroupsOverlapTheTimes) {
  EXPECT_EQ(SelectMergeSources(saved_, selection_).size(), 2U);
  selection_.saved.times = {10, 10};
  EXPECT_EQ(source().shard, ShardId(2));
  selection_.saved.times = {9, 9};
  EXPECT_EQ(SelectMergeSources(saved_, selection_).size(), 1U);
  selection_.saved.policy = "other";
  EXPECT_THAT(SelectMergeSources(saved_, selection_), ::testing::IsEmpty());
}

TEST_F(MergeTest, AppliesTombstonesAndLetsTheNewerFileWin) {
  const std::string key = "a\\ b,t=1#!~#v";
  tsm::Tombstones deleted;
  deleted.Add(key, {2, 2});
  tsm::Tombstones later_deleted;
  later_deleted.Add(key, {2, 3});
  Save({{"000000001-000000001.tombstone", deleted.Encode()},
        {"000000001-000000001.tsm", MergedFile({"a#!~#v", key, "a\\ bc#!~#v"}, 7)},
        {"000000002-000000001.tombstone", later_deleted.Encode()},
        {"000000002-000000001.tsm", MergedFile({key}, 8)}});
  selection_.measurements = {"a b", "none"};
  selection_.saved.times = {2, 4};
  EXPECT_THAT(Read(), ElementsAre("a b 3=7", "a b 4=8"));
  EXPECT_THAT(reader_.measurements(), ElementsAre("a", "a b", "a bc"));
  EXPECT_THAT(reader_.UnmatchedMeasurements(), ElementsAre("none"));
}

TEST_F(MergeTest, YieldsTheValueThatCountsLastIfItCannotJoinAllFiles) {
  std::vector<std::pair<std::string, std::string>> members;
  for (std::uint64_t i = 1; i <= kFilesJoinedMax + 1; ++i) {
    members.emplace_back(tsm::FormatFileName({i, 1, false}), MergedFile({"a#!~#v"}, i));
  }
  Save(members);
  selection_.saved.times = {1, 1};
  EXPECT_THAT(Read(), ElementsAre("a 1=" + std::to_string(kFilesJoinedMax),
                                  "a 1=" + std::to_string(kFilesJoinedMax + 1)));
}

TEST_F(MergeTest, RejectsExpiredValuesAndKeysThatANodeCannotParse) {
  Save({{"000000001-000000001.tsm", MergedFile({"a#!~#v", "b,t#!~#v", "c,t=#!~##!~#v"}, 7)}});
  live_ = MergedState({}, 100);
  EXPECT_THAT(Read(), ElementsAre("a 3=7", "a 4=7"));
  EXPECT_EQ(rejections_.total(), 10U);
  for (const std::string name : {"b", "c"}) {
    EXPECT_EQ(rejections_.named().at({RejectionCause::kRetention, "rp", name, ""}).values, 2U);
    EXPECT_EQ(rejections_.named().at({RejectionCause::kEncoding, "rp", name, ""}).values, 2U);
  }
}

TEST_F(MergeTest, PlansNewGroupsForValuesAfterATruncation) {
  Save({{"000000001-000000001.tsm", MergedFile({"a#!~#v"}, 7)}});
  model::ShardGroup truncated = MergedGroup(5, 0, 10);
  truncated.truncated_at = 4;
  live_ = MergedState({truncated, MergedGroup(6, 10, 20)});
  MergePlan plan;
  ASSERT_TRUE(AddToMergePlan(reader_, source(), FindLivePolicy(live_, "db", "rp"), &plan));
  EXPECT_EQ(plan.values, 4U);
  EXPECT_EQ(plan.policies.at("rp").values_without_group, 1U);
  EXPECT_THAT(plan.shards, ElementsAre(ShardId(5)));
}

TEST_F(MergeTest, FindsEachMisplacedPointOnceAndWithinItsLimit) {
  // "a" hashes to the first of two shards, and "b" to the second.
  model::ShardGroup group = MergedGroup(5, 0, 10);
  group.shards.push_back({ShardId(6), {}, {}});
  group.truncated_at = 3;
  live_ = MergedState({group, MergedGroup(7, 3, 10), MergedGroup(8, 10, 20)});
  MergePlan plan;
  plan.policies["rp"].times = {2, 15};
  SpooledFile file(options_);
  ASSERT_TRUE(file.Append(MergedFile({"a#!~#v", "b#!~#v", "b#!~#w", "d#!~#v"}, 7)));
  selection_.measurements = {"a", "b"};

  MisplacedPoints misplaced(live_, selection_, plan);
  EXPECT_EQ(misplaced.Candidates().size(), 2U);
  ASSERT_TRUE(misplaced.AddFile(ShardId(5), file));
  EXPECT_THAT(misplaced.HoldersOf("rp", "a").at(0).times, ElementsAre(3, 4));
  EXPECT_THAT(misplaced.HoldersOf("rp", "b").at(0).times, ElementsAre(2, 3, 4));
  EXPECT_TRUE(misplaced.HoldersOf("rp", "d").empty());
  EXPECT_THAT(misplaced.shards(), ElementsAre(ShardId(5)));

  const Status limited = MisplacedPoints(live_, selection_, plan, 300).AddFile(ShardId(5), file);
  ASSERT_FALSE(limited);
  EXPECT_EQ(limited.error().code, ErrorCode::kExhausted);
}

TEST(MergeRouting, HashesTheSeriesWithFnv1a) {
  model::ShardGroup group;
  for (unsigned id = 0; id < 1000; ++id) group.shards.push_back({ShardId(id), {}, {}});
  // A published test vector.
  EXPECT_EQ(ShardOfSeries(group, "foobar").id, ShardId(0x85944171f73967e8U % 1000));
}

TEST(MergeRejections, OnlyCountsTheSubjectsBeyondItsLimit) {
  Rejections rejections;
  for (std::size_t i = 0; i < 2 * (kRejectionsNamedMax + 1); ++i) {
    const std::string name = std::to_string(i % (kRejectionsNamedMax + 1));
    rejections.Add({RejectionCause::kNodeLimit, "rp", name, ""}, 3, "a limit");
  }
  EXPECT_EQ(rejections.named().size(), kRejectionsNamedMax);
  EXPECT_EQ(rejections.unnamed(), 6U);
  EXPECT_EQ(rejections.total(), 6 * (kRejectionsNamedMax + 1));
}

TEST(MergeRejections, TakesTheCountFromTheEndOfANodesMessage) {
  EXPECT_EQ(datanode::DroppedPointsOf("partial write: value=\"a dropped=1\" dropped=25"), 25U);
  EXPECT_EQ(datanode::DroppedPointsOf("field \"a dropped=1\" has a conflict"), std::nullopt);
}

}  // namespace
}  // namespace almanac::backup
