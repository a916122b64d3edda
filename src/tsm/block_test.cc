// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Blocks: each encoding from bytes written by hand, round trips, and damage.
//
// Layer: tsm.
#include "tsm/block.h"

#include <limits>

#include <gmock/gmock.h>

#include "tsm/big_endian.h"

namespace almanac::tsm {
namespace {

using ::testing::ElementsAre;

std::string Word(std::uint64_t number) {
  std::string out;
  Store(number, &out);
  return out;
}

std::string BlockOf(ValueType type, const std::string& times, const std::string& values) {
  return std::string{static_cast<char>(type), static_cast<char>(times.size())} + times + values;
}

Column Mixed(ValueType type, std::size_t count) {
  Column column;
  column.Reset(type);
  std::uint64_t bits = 0;
  for (std::size_t i = 0; i < count; ++i) {
    if (i % 3 != 0) bits = (bits + 1) * 0x9e3779b97f4a7c15 >> i % 64;
    const std::int64_t time =
        i == 0 ? std::numeric_limits<std::int64_t>::min() : static_cast<std::int64_t>(i * i);
    if (type == ValueType::kString) {
      column.AddString(time, std::string(bits % 200, static_cast<char>(i)));
    } else {
      column.Add(time, type == ValueType::kBoolean ? bits & 1 : bits);
    }
  }
  return column;
}

TEST(Block, DecodesRunsOfScaledTimesAndIntegers) {
  Column column;
  ASSERT_TRUE(DecodeBlock(
      BlockOf(ValueType::kInteger, "\x23" + Word(7) + "\x02\x03", "\x20" + Word(2) + "\x03\x02"),
      &column));
  EXPECT_THAT(column.times, ElementsAre(7, 2007, 4007));
  EXPECT_THAT(column.values, ElementsAre(1U, ~0ULL, ~2ULL));
}

TEST(Block, DecodesSimple8bWordsAndTheirRunsOfOnes) {
  Column column;
  const std::string pair = Word(14ULL << 60 | 6ULL << 30 | 4);
  ASSERT_TRUE(DecodeBlock(BlockOf(ValueType::kUnsigned, "\x11" + Word(5) + pair + Word(1ULL << 60),
                                  "\x10" + Word(1000) + pair + Word(1ULL << 60)),
                          &column));
  ASSERT_EQ(column.size(), 123U);
  EXPECT_THAT(std::span(column.times).first(4), ElementsAre(5, 45, 105, 115));
  EXPECT_THAT(std::span(column.values).first(4), ElementsAre(500U, 502U, 505U, 504U));
  EXPECT_EQ(column.values.back(), 385U);
}

TEST(Block, RefusesARunOfMoreValuesThanTheLimit) {
  Column column;
  const auto block = [](const std::string& times, const std::string& repeats) {
    return BlockOf(ValueType::kInteger, "\x20" + Word(0) + "\x01" + times,
                   "\x20" + Word(0) + "\x02" + repeats);
  };
  ASSERT_TRUE(DecodeBlock(block("\x80\x80\x40", "\xff\xff\x3f"), &column));
  EXPECT_EQ(column.size(), kBlockValuesMax);
  EXPECT_FALSE(DecodeBlock(block("\x81\x80\x40", "\x80\x80\x40"), &column));
  EXPECT_FALSE(DecodeBlock(block("\x02", "\x02"), &column)) << "two times, three values";
}

TEST(Block, EveryTypeSurvivesARoundTrip) {
  Column decoded;
  for (std::uint8_t type = 0; type <= 4; ++type) {
    for (const std::size_t count : {1000U, 1U, 2U, 9U}) {
      const Column column = Mixed(static_cast<ValueType>(type), count);
      std::string block;
      EncodeBlock(column, 0, count, &block);
      ASSERT_TRUE(DecodeBlock(block, &decoded));
      EXPECT_EQ(decoded.type, column.type);
      ASSERT_EQ(decoded.times, column.times);
      if (column.type != ValueType::kString) {
        EXPECT_EQ(decoded.values, column.values);
        continue;
      }
      for (std::size_t i = 0; i < count; ++i) EXPECT_EQ(decoded.string_at(i), column.string_at(i));
    }
  }
}

TEST(Block, RefusesEveryTruncation) {
  Column decoded;
  for (std::uint8_t type = 0; type <= 4; ++type) {
    std::string block;
    EncodeBlock(Mixed(static_cast<ValueType>(type), 20), 0, 20, &block);
    for (std::size_t size = 0; size < block.size(); ++size) {
      EXPECT_FALSE(DecodeBlock(block.substr(0, size), &decoded)) << int{type} << " " << size;
    }
  }
}

TEST(Block, ChecksumIsTheIeeeCrc) { EXPECT_EQ(Crc32("123456789"), 0xcbf43926); }

TEST(Column, RemovesRangesWithBothEnds) {
  Column column;
  column.Reset(ValueType::kString);
  for (std::int64_t time = 0; time < 9; ++time) column.AddString(time, std::to_string(time));
  column.Remove(std::vector<TimeRange>{{2, 3}, {6, 6}});
  column.Keep({1, 7});
  EXPECT_THAT(column.times, ElementsAre(1, 4, 5, 7));
  EXPECT_EQ(column.string_at(3), "7");
}

}  // namespace
}  // namespace almanac::tsm
