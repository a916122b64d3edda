// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tombstone files of each version, and the merging of their ranges.
//
// Layer: tsm.
#include "tsm/tombstones.h"

#include <gmock/gmock.h>

#include "tsm/big_endian.h"

namespace almanac::tsm {
namespace {

Tombstones One(std::string_view key, TimeRange range) {
  Tombstones tombstones;
  tombstones.Add(key, range);
  return tombstones;
}

TEST(Tombstones, MergesRangesThatOverlapOrTouch) {
  Tombstones tombstones;
  for (const TimeRange range : {TimeRange{20, 29}, {1, 5}, {40, 50}, {6, 8}, {25, 39}, {9, 3}}) {
    tombstones.Add("k", range);
  }
  EXPECT_EQ(tombstones.ranges().at("k"), (std::vector<TimeRange>{{1, 8}, {20, 50}}));
  EXPECT_TRUE(tombstones.Covers("k", TimeRange{20, 50}));
  EXPECT_FALSE(tombstones.Covers("k", TimeRange{8, 20}));
  EXPECT_FALSE(tombstones.Covers("other", 1));
  EXPECT_TRUE(tombstones.Overlaps("k", {9, 20}));
  EXPECT_FALSE(tombstones.Overlaps("k", {9, 19}));
  tombstones.Add("k", {});
  EXPECT_EQ(tombstones, One("k", {}));
}

TEST(Tombstones, ReadsEveryVersion) {
  EXPECT_EQ(Tombstones::Parse("\ncpu\n").value(), One("cpu", {}));

  std::string second("\0\0\x15\x02\0\0\0\x01k", 9);
  StoreTime(-4, &second);
  StoreTime(4, &second);
  EXPECT_EQ(Tombstones::Parse(second).value(), One("k", {-4, 4}));

  std::string third = One("k", {1, 2}).Encode();
  third[3] = 3;
  EXPECT_EQ(Tombstones::Parse(third).value(), One("k", {1, 2}));

  Tombstones both = One("a", {1, 2});
  both.Add(One("b", {3, 4}));
  const std::string fourth = One("a", {1, 2}).Encode() + One("b", {3, 4}).Encode().substr(4);
  EXPECT_EQ(Tombstones::Parse(fourth).value(), both);
}

TEST(Tombstones, DamageNeverMakesADeleteVanish) {
  const Tombstones original = One("cpu,host=a#!~#load", {10, 20});
  const std::string file = original.Encode();
  for (std::size_t at = 0; at < file.size(); ++at) {
    std::string damaged = file;
    damaged[at] = static_cast<char>(damaged[at] ^ 0x10);
    EXPECT_EQ(Tombstones::Parse(damaged).value_or(original), original) << at;
    EXPECT_TRUE(at <= 4 || !Tombstones::Parse(file.substr(0, at))) << at;
  }
}

TEST(Tombstones, RefusesMoreThanItsBudget) {
  Tombstones many;
  for (int i = 0; i < 5000; ++i) many.Add("key" + std::to_string(i), {});
  EXPECT_EQ(Tombstones::Parse(many.Encode()).value(), many);
  EXPECT_EQ(Tombstones::Parse(many.Encode(), 100'000).error().code, ErrorCode::kExhausted);
}

}  // namespace
}  // namespace almanac::tsm
