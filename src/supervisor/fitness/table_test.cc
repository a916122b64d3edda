// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/table.h"

#include <fstream>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text/lists.h"

namespace almanac::supervisor::fitness {
namespace {

TEST(ConditionTable, HasOneRowForEachConditionInTheirOrder) {
  ASSERT_EQ(Table().size(), static_cast<std::size_t>(Condition::kClaimed) + 1);
  for (std::size_t i = 0; i < Table().size(); ++i) {
    EXPECT_EQ(static_cast<std::size_t>(Table()[i].condition), i);
  }
}

TEST(ConditionTable, ARefusalNamesTheConditionAndNoRemedyGivesUpPoints) {
  for (const Row& row : Table()) {
    EXPECT_THAT(Describe(row.condition, "a:8088"), ::testing::HasSubstr(std::string(row.name)));
    EXPECT_THAT(Remedy(row.condition, "a:8088", ShardId(7)),
                ::testing::Not(::testing::ContainsRegex("-force|give-up|NODE|SHARD")));
  }
  EXPECT_EQ(WhyUnfit({Condition::kFull, Condition::kDraining}, Purpose::kDestination, "SHARD:1"),
            "SHARD:1 is draining; to undo that, run `drain SHARD:1 -cancel`");
  EXPECT_EQ(WhyUnfit({Condition::kFull, Condition::kDraining}, Purpose::kSource, "a"), "");
}

/// The first and the last cell of each row of the page that begins with a name in backticks.
TEST(ConditionTable, IsPrintedInTheManual) {
  std::vector<std::string> printed;
  std::ifstream page(ALMANAC_CONDITIONS_PAGE);
  for (std::string line; std::getline(page, line);) {
    if (!line.starts_with("| `")) continue;
    const std::size_t last = line.rfind('|', line.size() - 2);
    printed.push_back(line.substr(0, line.find('|', 1)) + line.substr(last));
  }
  std::vector<std::string> expected;
  for (const Row& row : Table()) {
    std::vector<std::string_view> barred;
    for (auto i = 0U; i <= static_cast<unsigned>(Purpose::kGiveUp); ++i) {
      const auto purpose = static_cast<Purpose>(i);
      if (row.bars.Has(purpose)) barred.push_back(Name(purpose));
    }
    expected.push_back("| `" + std::string(row.name) + "` | " +
                       (barred.empty() ? "nothing" : FormatList(barred)) + " |");
  }
  EXPECT_THAT(printed, ::testing::ElementsAreArray(expected));
}

TEST(ConditionTable, ItsVariantsArePrintedInTheManual) {
  std::vector<std::string> lines;
  std::ifstream page(ALMANAC_CONDITIONS_PAGE);
  for (std::string line; std::getline(page, line);) lines.push_back(line);
  const auto cell = [](Conditions conditions) {
    return conditions == Conditions() ? "nothing" : FormatList(NamesOf(conditions));
  };
  for (const Variant& variant : Variants()) {
    EXPECT_THAT(lines, ::testing::Contains(::testing::StartsWith(
                           "| " + std::string(Name(variant.purpose)) + " | " +
                           std::string(Name(variant.base)) + " | " + cell(variant.allows) + " | " +
                           cell(variant.also_bars) + " |")));
    EXPECT_TRUE(IsFit(variant.allows, variant.purpose));
    EXPECT_EQ(FindBarringCondition(variant.also_bars, variant.purpose).has_value(),
              variant.also_bars != Conditions());
  }
}

}  // namespace
}  // namespace almanac::supervisor::fitness
