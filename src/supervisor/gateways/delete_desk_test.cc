// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Deletes stop the work on their shards, but starve neither a fill nor a compaction.
#include "supervisor/gateways/delete_desk.h"

#include <gtest/gtest.h>

namespace almanac::supervisor {
namespace {

TEST(DeleteDesk, ATurnStopsAndRefusesOnlyTheWorkOnItsShards) {
  const auto desk = std::make_shared<DeleteDesk>();
  auto touched = desk->TryClaim({{"db"}, ShardId(1)});
  const auto other = desk->TryClaim({{"db"}, ShardId(2)});
  auto turn = desk->TryTurn("db", {ShardId(1)});
  EXPECT_TRUE(touched->stop.stop_requested());
  EXPECT_FALSE(other->stop.stop_requested());
  EXPECT_TRUE(desk->IsClaimed("db"));
  touched.reset();
  EXPECT_FALSE(desk->IsClaimed("db"));
  EXPECT_FALSE(desk->TryClaim({{"db", "target"}}));
  EXPECT_FALSE(desk->TryTurn("db", {}));
  turn.reset();
  EXPECT_TRUE(desk->TryClaim({{"db"}}));
}

TEST(DeleteDesk, ProtectsAFillThatWasStoppedTwice) {
  const auto desk = std::make_shared<DeleteDesk>();
  for (const ShardId expected : {ShardId(), ShardId(), ShardId(1), ShardId()}) {
    const auto fill = desk->TryClaim({{"db"}, ShardId(1), true});
    EXPECT_EQ(desk->FindProtectedFill({ShardId(1)}), expected);
    if (expected == ShardId()) {
      EXPECT_TRUE(desk->TryTurn("db", {ShardId(1)}));
    }
  }
}

TEST(DeleteDesk, PausesALongSeriesButNotOneDeleteAMinute) {
  const auto desk = std::make_shared<DeleteDesk>();
  int paused = 0;
  for (int second = 0; second < 600; ++second) {
    const Instant now{std::chrono::seconds(second)};
    EXPECT_FALSE(desk->NeedsPause("cron", now));
    if (second % 60 == 0) desk->NoteEnd("cron", now);
    if (desk->NeedsPause("script", now)) {
      ++paused;
    } else {
      desk->NoteEnd("script", now);
    }
  }
  EXPECT_EQ(paused, 140);
}

}  // namespace
}  // namespace almanac::supervisor
