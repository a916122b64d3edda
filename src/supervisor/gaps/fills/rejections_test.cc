// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/fills/rejections.h"

#include <gtest/gtest.h>

#include <vector>

#include "testing/kits/gap_test_kit.h"

namespace almanac::supervisor::gaps {
namespace {

class Rejections : public ::testing::Test, protected GapState {
 protected:
  Rejections() : GapState(2) {}

  /// Ten seconds pass, and node 1 then has that count for shard 1.
  std::vector<model::CopyGap> Read(std::uint64_t rejected, UnixNanos started = 1) {
    now += 10 * kSecond;
    datanode::NodeStatistics statistics;
    statistics.started = {started};
    statistics.shards[ShardId(1)].rejected = rejected;
    CensusReport report{cluster, {}, nullptr};
    DataNodeReport& node = report.nodes.emplace_back();
    node.node.id = NodeId(1);
    node.reading = {std::make_shared<const datanode::NodeStatistics>(statistics), {}, {now}};
    model::NoteGaps changes;
    watch_.AddGaps(*cluster, report, now, &changes);
    return changes.copies;
  }

  RejectionWatch watch_;
};

TEST_F(Rejections, OneOpensOneGapTowardsTheOtherOwner) {
  EXPECT_TRUE(Read(0).empty());
  const std::vector<model::CopyGap> gaps = Read(1);
  ASSERT_EQ(gaps.size(), 1U);
  EXPECT_EQ(std::tuple(gaps[0].source, gaps[0].target, gaps[0].since, gaps[0].until),
            std::tuple(NodeId(1), NodeId(2), now - 70 * kSecond, now));
  for (int reading = 0; reading < 100; ++reading) EXPECT_TRUE(Read(1).empty());
  EXPECT_EQ(Read(1, now).size(), 1U) << "a new process has counted this one";
}

TEST_F(Rejections, ABadLineInEveryBatchOpensFewGapsThatLeaveNoTimeOut) {
  Read(0);
  std::vector<model::CopyGap> gaps;
  for (std::uint64_t count = 1; count <= 360; ++count) gaps.append_range(Read(count));
  ASSERT_EQ(gaps.size(), 12U);
  for (std::size_t at = 1; at < gaps.size(); ++at) EXPECT_LE(gaps[at].since, gaps[at - 1].until);
}

TEST_F(Rejections, NoGapIsAddedWhileTheLastOneWaits) {
  Apply(model::NoteGaps{.copies = Read(1)});
  for (std::uint64_t count = 2; count <= 100; ++count) EXPECT_TRUE(Read(count).empty());
}

}  // namespace
}  // namespace almanac::supervisor::gaps
