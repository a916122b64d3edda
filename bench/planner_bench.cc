// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The time of a rebalance plan, and how even it leaves the nodes.
#include <algorithm>
#include <chrono>
#include <cmath>
#include <string>

#include "base/random.h"
#include "bench/benchmarks.h"
#include "bench/report.h"
#include "supervisor/placement/planner.h"

namespace almanac::bench {
namespace {

namespace placement = supervisor::placement;

constexpr std::size_t kPlannedNodes = 100;
constexpr std::size_t kPlannedShards = 100'000;

struct PlannerCase {
  const char* name;
  std::size_t old_nodes;  ///< The others are empty.
  std::size_t zones;      ///< 0: no labels.
  std::size_t replica_n;  ///< Every shard starts with two replicas.
  std::size_t policies = 1;
  bool has_capacities = false;  ///< Of 4 and 8 TiB in turn.
  bool is_together = false;     ///< Each policy is a database that is kept together.
  bool is_gathered = false;     ///< Those databases start on their homes.
};

/// Sizes from 1 MiB to 2 GiB, evenly spread over the powers of two. One shard in 20 is current.
placement::Layout PlannerLayout(const PlannerCase& shape) {
  SeededRandom random(1);
  placement::Layout layout;
  for (std::size_t i = 0; i < kPlannedNodes; ++i) {
    layout.nodes.push_back({NodeId(i + 1), "data" + std::to_string(i) + ":8088",
                            shape.zones == 0 ? "" : std::to_string(i % shape.zones)});
    if (shape.has_capacities) layout.nodes.back().capacity = (std::uint64_t{4} << 40U) << i % 2;
  }
  for (std::size_t i = 0; i < kPlannedShards; ++i) {
    const std::uint64_t least = std::uint64_t{1} << (20 + random.Below(11));
    const std::uint64_t bytes = least + random.Below(least);
    const std::size_t first = random.Below(shape.old_nodes);
    const std::size_t second = (first + 1 + random.Below(shape.old_nodes - 1)) % shape.old_nodes;
    layout.shards.push_back(
        {ShardId(i + 1), shape.replica_n, {{first, bytes}, {second, bytes}}, i % 20 != 0});
    placement::Shard& shard = layout.shards.back();
    shard.policy = i * shape.policies / kPlannedShards;
    if (!shape.is_together) continue;
    shard.database = shard.policy;
    if (shard.database == layout.databases.size()) {
      layout.databases.push_back({"db" + std::to_string(shard.database), {}, {shape.replica_n}});
      if (shape.is_gathered) layout.databases.back().homes = {first, second};
    }
    const std::vector<placement::NodeIndex>& homes = layout.databases.back().homes;
    if (shape.is_gathered) shard.owners = {{homes[0], bytes}, {homes[1], bytes}};
  }
  return layout;
}

void MeasurePlan(const PlannerCase& shape, Report* report) {
  const placement::Layout layout = PlannerLayout(shape);
  const auto began = std::chrono::steady_clock::now();
  const placement::Plan plan = placement::PlanRebalance(layout);
  const std::chrono::duration<double, std::milli> took = std::chrono::steady_clock::now() - began;
  double mean = 0;
  for (const placement::Usage& node : plan.after) mean += static_cast<double>(node.bytes);
  mean /= kPlannedNodes;
  double furthest = 0;
  for (std::size_t i = 0; i < kPlannedNodes; ++i) {
    const double share = shape.has_capacities ? static_cast<double>(1 + i % 2) / 1.5 : 1;
    furthest =
        std::max(furthest, std::abs(static_cast<double>(plan.after[i].bytes) / share - mean));
  }
  const std::string name = shape.name;
  report->AtMost(name + ": planning", took.count(), 1000, "ms");
  report->AtMost(name + ": furthest node from the mean", 100 * furthest / mean, 5, "%");
  report->Figure(name + ": moves", static_cast<double>(plan.moves.size()), "");
}

}  // namespace

int RunPlannerBench(const RunOptions& /*options*/) {
  Report report("planner: 100,000 shards on 100 data nodes");
  for (const PlannerCase& shape :
       {PlannerCase{"10 new nodes", 90, 0, 2}, PlannerCase{"50 new nodes", 50, 0, 2},
        PlannerCase{"50 new nodes, 4 new zones", 50, 4, 2},
        PlannerCase{"a third replica, 4 new zones", 100, 4, 3},
        PlannerCase{"50 new nodes, 100 policies, 2 capacities", 50, 0, 2, 100, true},
        PlannerCase{"10 new nodes, 5,000 policies", 90, 0, 2, 5000},
        PlannerCase{"gathering 5,000 databases, 4 new zones", 90, 4, 2, 5000, false, true},
        PlannerCase{"50 new nodes, 5,000 databases together, 2 capacities", 50, 0, 2, 5000, true,
                    true, true}}) {
    MeasurePlan(shape, &report);
  }
  return report.Finish();
}

}  // namespace almanac::bench
