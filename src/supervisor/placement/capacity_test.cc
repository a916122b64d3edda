// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/capacity.h"

#include <gtest/gtest.h>

#include "supervisor/placement/room.h"

namespace almanac::supervisor::placement {
namespace {

TEST(Capacity, TakesBinaryAndDecimalUnits) {
  EXPECT_EQ(ParseCapacity("2TiB"), std::uint64_t{2} << 40);
  EXPECT_EQ(ParseCapacity("500Gi"), std::uint64_t{500} << 30);
  EXPECT_EQ(ParseCapacity("1.5 tb"), 1'500'000'000'000U);
  EXPECT_EQ(ParseCapacity("1024"), 1024U);
}

TEST(Capacity, IsNothingForWhatIsNoSize) {
  for (const char* text : {"", "large", "0", "-1GB", "nan", "inf", "1e9", "2TiBB", "2 iB", "1,5TB",
                           "99999PiB", "GB", "2TB "}) {
    EXPECT_EQ(ParseCapacity(text), std::nullopt) << text;
  }
}

TEST(Capacity, ASharedDiskCountsOnceAndAHealMayExceedThePercentage) {
  Layout layout{.nodes = {{NodeId(1), "a"}, {NodeId(2), "b"}, {NodeId(3), "unknown"}},
                .shards = {},
                .capacity_percent = 85};
  layout.nodes[0].disk = layout.nodes[1].disk = ShardDisk{{1000, 300, 7}, 2};
  Room room(layout);
  EXPECT_TRUE(room.Has(1, 100));
  room.Reserve(0, 100);
  EXPECT_FALSE(room.Has(1, 100));
  EXPECT_TRUE(room.Has(2, 100'000));
  layout.is_urgent = true;
  EXPECT_TRUE(room.Has(1, 100));
  EXPECT_FALSE(room.Has(1, 101)) << "its compaction needs its size again";
}

}  // namespace
}  // namespace almanac::supervisor::placement
