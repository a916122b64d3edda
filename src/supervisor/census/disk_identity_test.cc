// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/disk_identity.h"

#include <gtest/gtest.h>

#include "datanode/marker.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {
namespace {

using model::DiskKind;

class DiskIdentity : public ::testing::Test {
 protected:
  static constexpr WallTime kStarted{1000};

  /// The disk has these markers, and a copy with points that was last written at `written_at`.
  [[nodiscard]] DiskFinding Identify(const std::vector<std::uint64_t>& epochs,
                                     std::int64_t written_at = 2000,
                                     std::optional<WallTime> started = kStarted) const {
    ShardListing listing;
    listing.copies.push_back(
        {.shard = ShardId(1), .bytes = 100, .seen_since = {}, .modified_at = written_at});
    listing.markers.reserve(epochs.size());
    for (const std::uint64_t epoch : epochs) {
      listing.markers.push_back(
          {.shard = datanode::MarkerOf(epoch), .bytes = log_bytes_, .seen_since = {}});
    }
    return IdentifyDisk(recorded_, listing, started);
  }

  const std::uint64_t earlier_ = NextEpoch(0, ~std::uint64_t{0});
  const std::uint64_t recorded_ = NextEpoch(earlier_, 5);
  const std::uint64_t later_ = NextEpoch(recorded_, 6);
  std::uint64_t log_bytes_ = 6;
};

TEST_F(DiskIdentity, EveryEpochIsTheIdOfAMarker) {
  for (const std::uint64_t epoch : {earlier_, later_, NextEpoch(0, 0)}) {
    EXPECT_NE(epoch, 0U);
    EXPECT_TRUE(datanode::IsMarker(datanode::MarkerOf(epoch)));
  }
}

TEST_F(DiskIdentity, OnlyAMarkerFromBeforeANewDiskWasHidden) {
  const std::uint64_t before = NextEpoch(0, 7);
  const std::uint64_t renewed = EpochOfChangedDisk(before, 8);
  const std::uint64_t restarted = NextEpoch(renewed, 9);
  const auto hidden_among = [](const std::vector<std::uint64_t>& epochs) {
    ShardListing listed;
    for (const std::uint64_t epoch : epochs) {
      listed.markers.emplace_back().shard = datanode::MarkerOf(epoch);
    }
    return FindHiddenMarker(epochs.back(), listed);
  };
  EXPECT_EQ(hidden_among({renewed, restarted, NextEpoch(restarted, 1)}), 0U);
  EXPECT_EQ(hidden_among({before, renewed}), before);
  EXPECT_EQ(hidden_among({before, renewed, restarted}), before);
}

TEST_F(DiskIdentity, TheRecordedMarkerWins) {
  EXPECT_EQ(Identify({earlier_, recorded_, later_}, 1).kind, DiskKind::kSame);
  log_bytes_ = 0;
  EXPECT_EQ(Identify({recorded_}).kind, DiskKind::kLostLog);
}

TEST_F(DiskIdentity, ADiskWithoutAMarkerIsNewOnlyIfNoFileIsOlderThanTheStart) {
  EXPECT_EQ(Identify({}).kind, DiskKind::kNew);
  EXPECT_EQ(Identify({}, 999).kind, DiskKind::kOld);
  EXPECT_EQ(Identify({}, 2000, std::nullopt).kind, DiskKind::kOld);
}

TEST_F(DiskIdentity, AnEarlierEpochIsAnOldDiskHoweverNewItsFiles) {
  EXPECT_EQ(Identify({earlier_}).kind, DiskKind::kOld);
  EXPECT_EQ(Identify({earlier_, later_}).shown, earlier_);
}

TEST_F(DiskIdentity, AMarkerThatWasNeverRecordedProvesNothing) {
  EXPECT_EQ(Identify({later_}).kind, DiskKind::kNew) << "the leader failed after creating it";
  EXPECT_EQ(Identify({later_}, 1).kind, DiskKind::kSame) << "the metadata was recovered";
  EXPECT_EQ(Identify({NextEpoch(0, 0)}).kind, DiskKind::kForeign);
  const std::uint64_t changed = EpochOfChangedDisk(recorded_, 7);
  EXPECT_EQ(Identify({changed}).kind, DiskKind::kNew);
  EXPECT_EQ(Identify({changed}, 1).kind, DiskKind::kOld);
  EXPECT_EQ(Identify({NextEpoch(changed, 8)}, 1).kind, DiskKind::kSame);
}

TEST_F(DiskIdentity, ANodeWithoutARecordHasNoNewDisk) {
  EXPECT_EQ(IdentifyDisk(0, ShardListing(), kStarted).kind, DiskKind::kSame);
}

}  // namespace
}  // namespace almanac::supervisor
