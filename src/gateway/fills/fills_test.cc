// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a gateway does for the leader's fills.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "gateway/fills/delivery_log.h"
#include "testing/faulty_file_system.h"
#include "tsm/excerpt.h"
#include "tsm/file_writer.h"

namespace almanac::gateway {
namespace {

using Blocks = std::vector<std::pair<std::string, std::int64_t>>;

/// The key "a" has blocks of 100 values from the time 0 on, and "b" one block from the time 50 on.
std::string ExcerptOf(std::int64_t blocks, tsm::TimeRange times, std::size_t cut = 0) {
  std::string bytes;
  tsm::FileWriter writer(tsm::AppendTo(&bytes));
  for (const auto& [key, first, count] : {std::tuple("a", 0, blocks * 100), {"b", 50, 100}}) {
    tsm::Column column;
    column.Reset(tsm::ValueType::kInteger);
    for (std::int64_t at = first; at < first + count; ++at)
      column.Add(at, static_cast<std::uint64_t>(at % 100 * (at % 7)));
    EXPECT_TRUE(writer.Add(key, column, 100));
  }
  EXPECT_TRUE(writer.Finish());
  testing::FaultyFileSystem files;
  EXPECT_TRUE(files.MakeDirectory("/d"));
  const auto file = files.Open("/d/f", OpenMode::kCreate).value();
  EXPECT_TRUE(file->WriteAt(0, bytes.substr(0, bytes.size() - cut)));
  const Result<tsm::Excerpt> excerpt = tsm::Excerpt::Plan(*file, times);
  if (!excerpt) return "";
  std::string out;
  for (const Result<std::string_view>& piece : excerpt->Pieces()) out += piece.value();
  EXPECT_EQ(out.size(), excerpt->size());
  EXPECT_EQ(out == bytes, times == tsm::TimeRange());
  return out;
}

Blocks BlocksIn(const std::string& file) {
  Blocks blocks;
  tsm::FileReader reader = tsm::FileReader::Open(file).value();
  while (const tsm::Block* block = reader.Next().value())
    blocks.emplace_back(block->key, block->times.first);
  return blocks;
}

TEST(Excerpt, HasTheBlocksOfItsRange) {
  EXPECT_EQ(BlocksIn(ExcerptOf(5, {149, 200})), Blocks({{"a", 100}, {"a", 200}, {"b", 50}}));
  EXPECT_EQ(BlocksIn(ExcerptOf(5, {150, 199})), Blocks({{"a", 100}}));
  EXPECT_EQ(BlocksIn(ExcerptOf(5, {})).size(), 6U);
}

TEST(Excerpt, OfAnEmptyRangeHasTheNewestEarlierValue) {
  EXPECT_EQ(BlocksIn(ExcerptOf(5, {900, 999})), Blocks({{"a", 499}}));
  EXPECT_EQ(BlocksIn(ExcerptOf(1, {900, 999})), Blocks({{"b", 149}}));
  EXPECT_EQ(BlocksIn(ExcerptOf(5, {-9, -1})), Blocks({{"a", 99}}));
}

TEST(Excerpt, DoesNotGrowWithItsFile) {
  EXPECT_EQ(ExcerptOf(100, {300, 499}), ExcerptOf(1000, {300, 499}));
}

TEST(Excerpt, OfADamagedFileIsRefused) {
  for (std::size_t cut = 1; cut < 200; ++cut) EXPECT_EQ(ExcerptOf(5, {0, 9}, cut), "") << cut;
}

TEST(DeliveryLog, ForgetsOnlyWhatTheLeaderHasSeen) {
  const ShardId shard(7);
  const Instant now;
  DeliveryLog log;
  for (const std::int64_t time : {5, -3, 9}) log.Add(shard, DigestOf("m"), time, now);
  const wire::DeliveredShard seen = log.Answer({}, now + Duration(8)).shards.at(0);
  EXPECT_EQ(std::tuple(seen.shard, seen.first, seen.last, seen.points, seen.age_nanos),
            std::tuple(shard, -3, 9, 3U, 8U));
  EXPECT_EQ(log.Answer({shard, 2}, now).ids, std::vector{wire::PointId(DigestOf("m"), 9)});
  EXPECT_TRUE(log.Answer({shard, ~std::uint64_t{0}}, now).ids.empty());
  static_cast<void>(log.Answer({.shard = shard, .forget = 2}, now));
  EXPECT_EQ(log.Answer({}, now).shards.size(), 1U);
  static_cast<void>(log.Answer({.shard = shard, .forget = 3}, now));
  EXPECT_TRUE(log.Answer({}, now).shards.empty());
}

TEST(DeliveryLog, IsBoundedInIdsAndInTime) {
  const Instant now;
  DeliveryLog log;
  for (std::size_t count = 0; count < kDeliveredIdsMax; ++count) log.Add(ShardId(1), {}, 0, now);
  log.Add(ShardId(2), {}, 4, now);
  EXPECT_TRUE(log.Answer({ShardId(2)}, now).ids.empty());
  log.Expire(now + std::chrono::minutes(59));
  EXPECT_EQ(log.Answer({}, now).shards.at(1).last, 4);
  log.Expire(now + std::chrono::hours(1));
  EXPECT_TRUE(log.Answer({}, now).shards.empty());
}

}  // namespace
}  // namespace almanac::gateway
