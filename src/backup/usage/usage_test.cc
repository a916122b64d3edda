// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "backup/usage/breakdown.h"
#include "backup/usage/distinct_counter.h"

namespace almanac::backup {
namespace {

TEST(DistinctCounter, IsExactForFewTextsAndWithinTwoPercentForMany) {
  DistinctCounter counter;
  std::uint64_t added = 0;
  for (const std::uint64_t count : {0U, 1U, 100U, 4096U, 9000U, 70'000U, 200'000U, 1'000'000U}) {
    for (; added < count; ++added) {
      counter.Add("host-" + std::to_string(added));
      counter.Add("host-" + std::to_string(added / 2));
    }
    const auto exact = static_cast<double>(count);
    EXPECT_NEAR(static_cast<double>(counter.Count()), exact, count <= 4096 ? 0 : exact / 50);
    EXPECT_LE(counter.memory_bytes(), 64U << 10);
  }
}

TEST(Breakdown, CountsASeriesOnceOverFieldsAndFilesAndUnescapesNames) {
  const std::vector<tsm::IndexEntry> blocks{{{}, 0, 100}, {{}, 0, 20}};
  Breakdown breakdown;
  for (int file = 0; file < 2; ++file) {
    for (const char* key : {R"(a\ b,dc=x,i\,d=1#!~#f)", R"(a\ b,dc=x,i\,d=1#!~#g)",
                            R"(a\ b,dc=x,i\,d=2\=3#!~#f)", "c#!~#f"}) {
      breakdown.Add(key, blocks);
    }
  }
  const std::vector<MeasurementUsage> list = breakdown.Measurements();
  ASSERT_EQ(list.size(), 2U);
  EXPECT_EQ(std::tuple(list[0].name, list[0].bytes, list[0].series), std::tuple("a b", 720U, 2U));
  ASSERT_EQ(list[0].tags.size(), 2U);
  EXPECT_EQ(std::pair(list[0].tags[0].key, list[0].tags[0].values),
            std::pair(std::string("i,d"), 2UL));
  EXPECT_EQ(std::pair(list[0].tags[1].key, list[0].tags[1].values),
            std::pair(std::string("dc"), 1UL));
  EXPECT_EQ(std::tuple(list[1].series, list[1].index_bytes), std::tuple(1U, 2U * (5 + 6 + 2 * 28)));
  EXPECT_FALSE(breakdown.is_full());
}

TEST(Breakdown, KeepsEveryByteButNoMoreNamesWhenItsMemoryIsUsedUp) {
  const std::vector<tsm::IndexEntry> blocks{{{}, 0, 100}};
  std::vector<std::size_t> named;
  for (const std::uint64_t count : {1000U, 10'000U}) {
    Breakdown breakdown(10'000);
    for (std::uint64_t i = 0; i < count; ++i)
      breakdown.Add(std::to_string(10'000 + i) + "#!~#f", blocks);
    std::uint64_t bytes = breakdown.unnamed_bytes();
    for (const MeasurementUsage& each : breakdown.Measurements())
      bytes += each.bytes + each.index_bytes;
    EXPECT_TRUE(breakdown.is_full());
    EXPECT_EQ(bytes, count * (100 + 5 + 10 + 28));
    named.push_back(breakdown.Measurements().size());
  }
  EXPECT_EQ(named[0], named[1]);
}

}  // namespace
}  // namespace almanac::backup
