// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/cache/snapshot_cell.h"

#include <gtest/gtest.h>

namespace almanac::client {
namespace {

constexpr bool kMember = true;
constexpr bool kStranger = false;

ClusterPtr Version(std::uint8_t group, std::uint64_t index) {
  model::PublicState state;
  state.index = MetaIndex(index);
  model::PrivateState internal;
  internal.group_id.fill(group);
  return std::make_shared<const model::Cluster>(std::move(state), std::move(internal));
}

Instant At(int second) { return Instant(std::chrono::seconds(1000 + second)); }

TEST(SnapshotCell, RisesWithinAGroup) {
  SnapshotCell cell;
  EXPECT_EQ(cell.Install(Version(1, 5), At(0), kMember), Installed::kNewer);
  EXPECT_EQ(cell.Install(Version(1, 5), At(0), kMember), Installed::kSame);
  EXPECT_EQ(cell.Install(Version(1, 4), At(0), kMember), Installed::kOlder);
  EXPECT_EQ(cell.Install(Version(1, 6), At(0), kMember), Installed::kNewer);
  EXPECT_EQ(cell.Load()->index(), MetaIndex(6));
  EXPECT_EQ(cell.resets(), 0U);
}

TEST(SnapshotCell, TakesALowerIndexOnlyWithAnotherGroup) {
  SnapshotCell cell;
  (void)cell.Install(Version(1, 50), At(0), kMember);
  EXPECT_EQ(cell.Install(Version(2, 3), At(0), kMember), Installed::kReset);
  EXPECT_EQ(cell.Load()->index(), MetaIndex(3));
  EXPECT_EQ(cell.resets(), 1U);
}

TEST(SnapshotCell, IsNotDrawnBackToAGroupThatItLeft) {
  SnapshotCell cell;
  (void)cell.Install(Version(1, 50), At(0), kMember);
  (void)cell.Install(Version(2, 3), At(0), kMember);
  EXPECT_EQ(cell.Install(Version(1, 51), At(5), kMember), Installed::kOtherGroup);
  // But if the new one is silent for long, the old one is better than none.
  EXPECT_EQ(cell.Install(Version(1, 51), At(60), kMember), Installed::kReset);
}

/// `influxd-meta recover` made group 2; an old member of group 1 was started by mistake, and is all
/// that answers for a while.
TEST(SnapshotCell, IsNeverDrawnBackToWhatWasBeforeARecovery) {
  SnapshotCell cell;
  (void)cell.Install(Version(1, 50), At(0), kMember);
  EXPECT_EQ(cell.Install(Version(2, 1'000'050), At(1), kMember), Installed::kReset);
  EXPECT_EQ(cell.Install(Version(1, 51), At(3600), kMember), Installed::kOtherGroup);
  EXPECT_EQ(cell.Install(Version(2, 1'000'051), At(3700), kMember), Installed::kNewer);
}

/// Of the recovered cluster's servers none answers a client that has just started, but one does
/// that missed the recovery.
TEST(SnapshotCell, IsNotDrawnBackAfterARestartEither) {
  SnapshotCell before;
  (void)before.Install(Version(1, 50), At(0), kMember);
  ASSERT_EQ(before.Install(Version(2, 1'000'050), At(1), kMember), Installed::kReset);
  SnapshotCell cell;
  cell.Restore(before.Load(), At(2), before.left_groups());
  EXPECT_EQ(cell.Install(Version(1, 60), At(100), kMember), Installed::kOtherGroup);
  EXPECT_EQ(cell.Install(Version(2, 1'000'051), At(101), kMember), Installed::kNewer);
}

/// An address of its servers was another cluster's for a moment.
TEST(SnapshotCell, ComesBackFromAStrangerThatHasGone) {
  SnapshotCell cell;
  (void)cell.Install(Version(1, 50), At(0), kMember);
  EXPECT_EQ(cell.Install(Version(2, 80), At(20), kMember), Installed::kReset);
  EXPECT_EQ(cell.Install(Version(1, 51), At(25), kMember), Installed::kOtherGroup);
  EXPECT_EQ(cell.Install(Version(1, 51), At(70), kMember), Installed::kReset);
}

/// All members are away for a moment, and an old address of the cluster is another one's.
TEST(SnapshotCell, TakesNothingFromAStrangerWhileItsGroupLives) {
  SnapshotCell cell;
  (void)cell.Install(Version(1, 50), At(0), kMember);
  EXPECT_EQ(cell.Install(Version(2, 80), At(5), kStranger), Installed::kOtherGroup);
  EXPECT_EQ(cell.Install(Version(2, 80), At(3600), kStranger), Installed::kReset);
  EXPECT_EQ(cell.Install(Version(3, 1'000'080), At(3601), kStranger), Installed::kOtherGroup);
}

/// The first that answers after a start may stand at an old address.
TEST(SnapshotCell, ARestoredGroupHasTimeToBeHeard) {
  SnapshotCell cell;
  cell.Restore(Version(1, 50), At(0));
  EXPECT_FALSE(cell.last_contact());
  EXPECT_EQ(cell.Install(Version(2, 80), At(1), kStranger), Installed::kOtherGroup);
  EXPECT_EQ(cell.Install(Version(2, 80), At(60), kStranger), Installed::kReset);
}

/// What lies on the disk may lack what was hidden from who saved it.
TEST(SnapshotCell, WhatServersSendReplacesWhatWasSaved) {
  SnapshotCell cell;
  const ClusterPtr saved = Version(1, 5);
  const ClusterPtr sent = Version(1, 5);
  cell.Restore(saved, At(0));
  EXPECT_EQ(cell.Install(sent, At(0), kMember), Installed::kNewer);
  EXPECT_EQ(cell.Load(), sent);
  EXPECT_EQ(cell.Install(Version(1, 5), At(1), kMember), Installed::kSame);
}

TEST(SnapshotCell, AServerWithoutAGroupKnowsLess) {
  SnapshotCell cell;
  EXPECT_EQ(cell.Install(Version(0, 1), At(0), kMember), Installed::kNewer);
  EXPECT_EQ(cell.Install(Version(1, 2), At(0), kMember), Installed::kNewer);
  EXPECT_EQ(cell.resets(), 0U);
  EXPECT_EQ(cell.Install(Version(0, 9), At(0), kMember), Installed::kOtherGroup);
}

TEST(SnapshotCell, WhatIsReadKeepsAliveNothingOlder) {
  SnapshotCell cell;
  (void)cell.Install(Version(1, 5), At(0), kMember);
  const std::weak_ptr<const model::Cluster> first = cell.Load();
  (void)cell.Install(Version(1, 6), At(0), kMember);
  EXPECT_TRUE(first.expired());
}

TEST(SnapshotCell, TellsCellsApart) {
  for (int i = 0; i < 20; ++i) {
    SnapshotCell a;
    SnapshotCell b;
    (void)a.Install(Version(1, 5), At(0), kMember);
    (void)b.Install(Version(1, 7), At(0), kMember);
    EXPECT_EQ(a.Load()->index(), MetaIndex(5));
    EXPECT_EQ(b.Load()->index(), MetaIndex(7));
  }
}

}  // namespace
}  // namespace almanac::client
