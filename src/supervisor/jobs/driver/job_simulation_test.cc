// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Random jobs under writes, with crashes at every step. ALMANAC_SEEDS sets the number of seeds.
#include <algorithm>
#include <cstdlib>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "testing/sim/shard_world.h"

namespace almanac::supervisor {
namespace {

using Crashes = std::set<std::pair<model::TaskStep, std::uint64_t>>;

class ChaosRun {
 public:
  static constexpr std::uint64_t kNodes = 4;

  ChaosRun(testing::sim::ShardWorld& world, Crashes& crashes) : world_(world), crashes_(crashes) {}

  void Run() {
    const std::vector<ShardId> shards = {world_.AddShard({NodeId(1)}, 20),
                                         world_.AddShard({NodeId(2), NodeId(3)}, 20)};
    world_.lost_outcome_chance = 0.02;
    world_.on_step = [this](const model::AdvanceTask& step) { MaybePlanFault(step); };
    for (int round = 0; round < 2400; ++round) {
      for (const ShardId shard : shards) {
        if (world_.random().Chance(0.3)) world_.Write(shard);
        if (round % 20 == 0) MaybeStartJob(shard);
      }
      world_.RunFor(std::chrono::milliseconds(50));
      RunDueFaults();
    }
    world_.on_step = nullptr;
    world_.lost_outcome_chance = 0;
    world_.RunFor(std::chrono::seconds(150));
    EXPECT_EQ(world_.MissingPoints(), 0U);
    EXPECT_TRUE(model::BusyShards(model::JobsOf(world_.cluster())).empty());
    EXPECT_EQ(world_.cluster().public_state().databases.size(), shards.size())
        << "a barrier is left";
    for (const ShardId shard : shards) {
      std::size_t copies = 0;
      for (std::uint64_t id = 1; id <= kNodes; ++id) {
        copies += world_.node(NodeId(id)).copies.count(shard);
      }
      EXPECT_EQ(copies, world_.Owners(shard).size()) << "a stray copy is left";
    }
  }

 private:
  enum Victim : std::uint8_t { kSource, kDestination, kLeader, kJob, kBystander, kVictims };
  struct Fault {
    Instant at;
    std::uint64_t victim;
    model::AdvanceTask step;
  };

  void MaybeStartJob(ShardId shard) {
    const std::vector<NodeId> owners = world_.Owners(shard);
    const NodeId source = owners[world_.random().Below(owners.size())];
    const NodeId target(1 + world_.random().Below(kNodes));
    if (std::ranges::contains(owners, target)) return;
    model::TaskKind kind = model::TaskKind::kMove;
    if (world_.random().Chance(0.2)) {
      kind = owners.size() == 1 ? model::TaskKind::kAdd : model::TaskKind::kDrop;
    }
    // Rejected while the shard is busy.
    world_.Commit(model::StartJob{.tasks = {{shard, kind, source, target}}});
  }

  void MaybePlanFault(const model::AdvanceTask& step) {
    Random& random = world_.random();
    if (step.to == model::TaskStep::kFinished || !random.Chance(0.3)) return;
    const std::chrono::milliseconds delay(random.Below(random.Chance(0.7) ? 100 : 3000));
    faults_.push_back({world_.now() + delay, random.Below(kVictims), step});
  }

  void RunDueFaults() {
    std::erase_if(faults_, [&](const Fault& fault) {
      if (fault.at > world_.now()) return false;
      const model::ShardTask task = *model::FindJob(world_.cluster(), fault.step.job)->tasks.at(0);
      crashes_.emplace(task.step, fault.victim);
      NodeId node = fault.victim == kSource ? task.source : task.destination;
      if (fault.victim == kBystander) node = NodeId(1 + world_.random().Below(kNodes));
      if (fault.victim == kLeader) {
        world_.ChangeLeader();
      } else if (fault.victim == kJob) {
        world_.Commit(model::SetJobState{fault.step.job, model::JobState::kCancelling});
      } else if (node != NodeId()) {
        const bool is_frozen = world_.random().Chance(0.3);
        world_.Crash(node, std::chrono::milliseconds(world_.random().Below(4000)), is_frozen);
      }
      return true;
    });
  }

  testing::sim::ShardWorld& world_;
  Crashes& crashes_;
  std::vector<Fault> faults_;
};

TEST(JobSimulation, LosesNoAcknowledgedPoint) {
  const char* wanted = std::getenv("ALMANAC_SEEDS");  // NOLINT(concurrency-mt-unsafe): one thread.
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 30;
  Crashes crashes;
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    testing::sim::InShardWorld(seed, ChaosRun::kNodes, [&](testing::sim::ShardWorld& world) {
      ChaosRun(world, crashes).Run();
    });
  }
  using enum model::TaskStep;
  for (const model::TaskStep step : {kClear, kCopy, kAdmit, kCatchUp, kRetire, kDelete}) {
    for (std::uint64_t victim = 0; victim < 3 && !HasFailure(); ++victim) {
      EXPECT_TRUE(crashes.contains({step, victim})) << model::Name(step) << ", victim " << victim;
    }
  }
}

}  // namespace
}  // namespace almanac::supervisor
