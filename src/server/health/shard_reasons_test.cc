// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/shard_reasons.h"

#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/conditions/disks.h"

namespace almanac::server {
namespace {

/// Shard 7 lacks a replica, and node 1 has returned with an old disk that holds a stray copy.
std::string AdviceBesideOldStray(ShardId stray, const std::vector<NodeId>& missing) {
  model::Disks disks;
  disks.nodes.push_back({.node = NodeId(1), .kind = model::DiskKind::kOld});
  model::PrivateState state = model::EmptyCluster()->private_state();
  state.disks = std::make_shared<const model::Disks>(disks);
  supervisor::ShardTally tally;
  tally.total = tally.under_replicated = 1;
  supervisor::ShardFault& fault = tally.faults.emplace_back();
  fault.shard = ShardId(7);
  fault.standing.health = supervisor::ShardHealth::kUnderReplicated;
  fault.standing.missing = missing;

  supervisor::CensusReport report;
  report.cluster =
      std::make_shared<const model::Cluster>(model::EmptyCluster()->public_state(), state);
  report.shards = std::make_shared<const supervisor::ShardTally>(tally);
  supervisor::DataNodeReport& node = report.nodes.emplace_back();
  node.node.id = NodeId(1);
  node.node.tcp_address = "d1:8088";
  node.unowned.emplace_back().shard = stray;
  return ShardReasons(report).at(0).advice;
}

TEST(ShardAdvice, NamesAnOldDiskOnlyIfItsStrayBelongsToAnUnderReplicatedShard) {
  EXPECT_THAT(
      AdviceBesideOldStray(ShardId(7), {}),
      ::testing::StartsWith("first delete or merge the stray copies on the old disk of d1"));
  EXPECT_EQ(AdviceBesideOldStray(ShardId(8), {}), "restore the replicas");
}

TEST(ShardAdvice, AnOldDiskDoesNotHideTheAdviceOnAFailedDrop) {
  EXPECT_THAT(AdviceBesideOldStray(ShardId(7), {NodeId(2)}),
              ::testing::ContainsRegex("^if a DROP has failed.*otherwise first delete or merge"));
}

}  // namespace
}  // namespace almanac::server
