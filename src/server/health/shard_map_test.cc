// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/shard_map.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

namespace almanac::server {
namespace {

using model::TaskKind;
using model::TaskStep;

/// One shard that nodes 1 and 2 own, and a task that moves it from 1 to 3.
class ShardMapTest : public ::testing::Test {
 protected:
  ShardMapTest() {
    for (std::uint64_t id = 1; id <= 3; ++id) census.nodes.emplace_back().node.id = NodeId(id);
    const std::vector<model::ShardOwner> owners = {{NodeId(1), {}}, {NodeId(2), {}}};
    group.shards = {model::Shard{task.shard, owners, {}}};
  }

  /// The activities on the map, such as "1 sending, 3 receiving, ".
  std::string Mapped(TaskStep step) {
    task.step = step;
    std::string text;
    const auto columns = MapShards(Source(), 1);
    for (const auto& [node, cell] : columns.at(0).cells) {
      for (const auto& entry : cell.activities) {
        text += std::to_string(node.value()) + " " + std::string(Name(entry.first)) + ", ";
      }
    }
    return text;
  }
  [[nodiscard]] ShardMapSource Source() { return {judge.emplace(census), moving, {&group}, 2}; }

  supervisor::CensusReport census{model::EmptyCluster(), {}, nullptr};
  std::optional<supervisor::fitness::Judge> judge;
  model::ShardGroup group;
  model::ShardTask task{.shard = ShardId(7), .source = NodeId(1), .destination = NodeId(3)};
  std::map<ShardId, BusyTask> moving = {{task.shard, {model::JobId(1), &task}}};
};

TEST_F(ShardMapTest, AMoveMarksItsSourceAndDestinationButNoOtherOwner) {
  EXPECT_EQ(Mapped(TaskStep::kQueued), "1 queued, ");
  EXPECT_EQ(Mapped(TaskStep::kCopy), "1 sending, 3 receiving, ");
  EXPECT_EQ(Mapped(TaskStep::kCatchUp), "1 sending, 3 receiving, ");
  EXPECT_EQ(Mapped(TaskStep::kRetire), "1 removing, ");
  EXPECT_EQ(Mapped(TaskStep::kDiscard), "3 removing, ");
}

TEST_F(ShardMapTest, AMergeMarksEveryOwner) {
  task.destination = NodeId();
  task.kind = TaskKind::kDrop;
  EXPECT_EQ(Mapped(TaskStep::kMerge), "1 sending, 2 receiving, ");
  task.source = NodeId();
  task.kind = TaskKind::kRepair;
  EXPECT_EQ(Mapped(TaskStep::kQueued), "1 queued, 2 queued, ");
  EXPECT_EQ(Mapped(TaskStep::kMerge), "1 receiving, 2 receiving, ");
}

TEST_F(ShardMapTest, ADestinationListsTheShardBeforeItOwnsIt) {
  EXPECT_EQ(ListCell(Source(), NodeId(3), 0, 10).total, 0U);
  task.step = TaskStep::kCopy;
  EXPECT_EQ(ListCell(Source(), NodeId(3), 0, 10).total, 1U);
  EXPECT_EQ(MapShards(Source(), 1).at(0).cells.at(NodeId(3)).shards, 0U);
}

}  // namespace
}  // namespace almanac::server
