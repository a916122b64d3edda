// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/upgrade/gate_step.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "server/membership/join/joiner_level.h"

namespace almanac::server {
namespace {

using model::FeatureLevel;
using ::testing::HasSubstr;

constexpr FeatureLevel kOld = FeatureLevel::kInitial;
constexpr FeatureLevel kNew = FeatureLevel::kMetaNodeOrder;
constexpr FeatureLevel kFuture{7};

std::shared_ptr<const model::Cluster> MembersAt(FeatureLevel level, int count) {
  auto cluster = model::BootstrapCluster(model::GroupId{1}, "m1:8091", "m1:8089", level);
  for (int i = 2; i <= count; ++i) {
    const std::string host = "m" + std::to_string(i);
    cluster =
        model::Apply(cluster, model::RegisterMember{host + ":8091", host + ":8089", NodeId()}, {})
            .next;
  }
  return cluster;
}

TEST(GateStep, RaisesWhenEveryMemberSupportsTheLevel) {
  const GateStep step =
      NextGateStep(*MembersAt(kOld, 2), {{RaftId(1), kNew}, {RaftId(2), kFuture}}, kNew);
  EXPECT_EQ(step.raise_to, kNew);
  EXPECT_EQ(DescribeBlockers(step), "");
}

TEST(GateStep, NamesOutdatedAndSilentMembers) {
  const GateStep step =
      NextGateStep(*MembersAt(kOld, 3), {{RaftId(1), kNew}, {RaftId(2), kOld}}, kNew);
  EXPECT_FALSE(step.raise_to);
  EXPECT_EQ(DescribeBlockers(step),
            "m2:8091 needs the upgrade; m3:8091 does not answer as a member, so its version is "
            "unknown");
}

TEST(GateStep, WaitsForAServerRegisteredAfterTheSurvey) {
  const ReportedLevels survey = {{RaftId(1), kNew}, {RaftId(2), kNew}};
  EXPECT_TRUE(NextGateStep(*MembersAt(kOld, 2), survey, kNew).raise_to);
  EXPECT_FALSE(NextGateStep(*MembersAt(kOld, 3), survey, kNew).raise_to);
}

TEST(GateStep, RaisesOnlyToTheCommonLevel) {
  const ReportedLevels survey = {{RaftId(1), kFuture}, {RaftId(2), kNew}};
  const GateStep step = NextGateStep(*MembersAt(kOld, 2), survey, kFuture);
  EXPECT_EQ(step.raise_to, kNew);
  EXPECT_EQ(DescribeBlockers(step), "m2:8091 needs the upgrade");
  EXPECT_FALSE(NextGateStep(*MembersAt(kNew, 2), survey, kFuture).raise_to);
}

TEST(GateStep, DoesNothingAtTheWantedLevelOrWithoutMembers) {
  EXPECT_EQ(DescribeBlockers(NextGateStep(*MembersAt(kNew, 3), {}, kNew)), "");
  EXPECT_FALSE(NextGateStep(*model::EmptyCluster(), {}, kNew).raise_to);
}

TEST(JoinerLevel, AnOlderServerIsRefusedOnceTheLevelHasRisen) {
  RemoteStatus joiner;
  joiner.http_address = "m9:8091";
  joiner.feature_level = kOld;
  EXPECT_TRUE(CheckJoinerLevel(*MembersAt(kOld, 1), joiner));
  EXPECT_FALSE(CheckJoinerLevel(*model::EmptyCluster(), joiner));
  const Status refused = CheckJoinerLevel(*MembersAt(kNew, 1), joiner);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("m9:8091 runs an older version"));
  joiner.feature_level = kFuture;
  EXPECT_TRUE(CheckJoinerLevel(*MembersAt(kNew, 1), joiner));
}

}  // namespace
}  // namespace almanac::server
