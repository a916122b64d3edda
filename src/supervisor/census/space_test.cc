// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/space.h"

#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/commands.h"

namespace almanac::supervisor {
namespace {

constexpr std::uint64_t kGibibyte = std::uint64_t{1} << 30U;

TEST(DiskSpaces, AFullDiskMattersOnlyIfLittleIsLeftOrTheClusterCouldFillIt) {
  const DiskSpace large{1000 * kGibibyte, 100 * kGibibyte};
  EXPECT_FALSE(IsFilling(large, 99 * kGibibyte, 85));
  EXPECT_TRUE(IsFilling(large, 100 * kGibibyte, 85));
  EXPECT_FALSE(IsFilling(large, 900 * kGibibyte, 90));
  EXPECT_TRUE(IsFilling(large, 0, 85, 50 * kGibibyte));
  EXPECT_TRUE(IsFilling({100 * kGibibyte, 9 * kGibibyte}, 0, 85));
  EXPECT_FALSE(IsFilling({10 * kGibibyte, 2 * kGibibyte}, 0, 85));
}

TEST(DiskSpaces, TheReplicatedFiguresCountASharedDiskOnceAndChangeRarely) {
  CensusReport report{model::FoundedCluster(model::GroupId{1}, "m:8091", "m:8089"), {}, nullptr};
  const auto commit = [&](const model::Command& command) {
    report.cluster = model::Apply(report.cluster, command, {}).next;
  };
  for (const char* name : {"a", "b", "c"}) commit(model::CreateDataNode{name, name});
  for (const model::Node& node : report.cluster->public_state().data_nodes->nodes) {
    report.nodes.emplace_back().node = node;
  }
  const auto update = [&] {
    const auto command = NewFreeSpace(*report.cluster, report).value_or(model::SetFreeSpace());
    if (!command.nodes.empty()) commit(command);
    std::vector<std::uint64_t> figures;
    figures.reserve(command.nodes.size());
    for (const model::NodeSpace& node : command.nodes) figures.push_back(node.free_bytes);
    return figures;
  };
  using Figures = std::vector<std::uint64_t>;
  EXPECT_EQ(update(), Figures());
  report.nodes[0].disks[0] = report.nodes[1].disks[0] = DiskSpace{2000, 1030, 1};
  report.nodes[2].disks[0] = DiskSpace{2000, 1030, 2};
  EXPECT_EQ(update(), (Figures{512, 512, 1024}));
  int entries = 0;
  for (std::uint64_t step = 0; step < 100; ++step) {
    report.nodes[2].disks[0] = DiskSpace{2000, 1000 + step % 2 * 60, 2};
    entries += update().empty() ? 0 : 1;
  }
  EXPECT_EQ(entries, 0);
  report.nodes[0].disks[0].reset();
  report.nodes[2].disks[0] = DiskSpace{2000, 0, 2};
  EXPECT_EQ(update(), (Figures{512, 1024, 1}));
  EXPECT_EQ(update(), Figures());
}

}  // namespace
}  // namespace almanac::supervisor
