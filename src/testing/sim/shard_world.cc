// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/shard_world.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/log.h"

namespace almanac::testing::sim {
namespace {

ClusterSettings ScriptedSettings() {
  ClusterSettings settings{
      .tick = milliseconds(50), .is_whole = false, .acknowledges_queued = true};
  settings.shards.move_grace = ShardWorld::kGrace;
  settings.shards.sweep_interval = std::chrono::minutes(1);
  settings.shards.verify_interval = Duration::zero();
  return settings;
}

}  // namespace

ShardWorld::ShardWorld(SimWorld& world, std::uint64_t nodes)
    : SupervisedCluster(world, ScriptedSettings()) {
  while (hosts.size() < nodes) AddData(StartHost());
  const auto is_marked = [this](const SimHost& host) { return host.IsMarked(cluster()); };
  while (!std::ranges::all_of(hosts, is_marked)) RunFor(settings.tick);
  TakeCensus();
  RunFor(4 * settings.tick);
}

model::Outcome ShardWorld::Commit(const model::Command& command) {
  if (std::holds_alternative<model::StartJob>(command) &&
      report()->cluster->public_state().max_shard_id != cluster().public_state().max_shard_id) {
    TakeCensus();
  }
  return SupervisedCluster::Commit(command);
}

void ShardWorld::Write(ShardId shard, std::optional<Duration> delay) {
  SimHost& sender = hosts[random().Below(hosts.size())];
  if (!delay) delay = milliseconds(random().Below(random().Chance(0.1) ? 1800 : 20));
  SupervisedCluster::Write(sender, shard, *delay);
}

void ShardWorld::Crash(NodeId id, Duration downtime, bool is_frozen) {
  SimHost& host = node(id);
  if (!host.answers()) return;
  host.EndNode();
  host.SetPaused(is_frozen);
  After(downtime, [&host] {
    host.SetPaused(false);
    host.StartNode(/*is_quick=*/true);
  });
}

void ShardWorld::ChangeLeader() {
  const Endpoint successor = leader() + 1;
  EndServer(leader(), milliseconds(random().Below(1500)));
  StartServer(successor);
  Elect(successor);
}

void ShardWorld::Verify(bool repairs, std::optional<Duration> interval) {
  settings.shards.verify_interval = interval;
  settings.shards.auto_repair = repairs;
  ChangeLeader();
}

std::shared_ptr<const supervisor::CensusReport> ShardWorld::TakeCensus() {
  auto paused = std::exchange(tick, nullptr);
  supervisor::Census& census = supervisor().census();
  const auto report = census.Refresh().and_then([&](const auto& /*listed*/) {
    return census.RefreshActivity(now(), supervisor::Urgency::kAtOnce);
  });
  tick = std::move(paused);
  return report.value();
}

void InShardWorld(std::uint64_t seed, std::uint64_t nodes,
                  const std::function<void(ShardWorld&)>& body) {
  log::SetSink([](log::Level, std::string_view) {}, log::Level::kError);
  SimWorld world(seed);
  InSimWorld(world, [&] {
    ShardWorld running(world, nodes);
    body(running);
  });
}

}  // namespace almanac::testing::sim
