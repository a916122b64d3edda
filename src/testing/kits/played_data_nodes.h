// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The modelled data hosts in real time, with a census and the shard commands. No job driver runs.
//
// Layer: testing.
#pragma once

#include <functional>
#include <string>

#include "supervisor/census/census.h"
#include "supervisor/fitness/standing.h"
#include "supervisor/orders/shard_moves.h"
#include "testing/sim/supervised/hosts.h"

namespace almanac::supervisor {

/// Calls take no time. Change the hosts only while no call is running.
class PlayedDataNodes final : public testing::sim::SimHosts, public datanode::DataNodeRpc {
 public:
  PlayedDataNodes(testing::sim::SimWorld& world, const store::Store& store)
      : SimHosts(world), store_(store) {
    upload_time_max = {};
    for (const char* name : {"a", "b", "c", "d1", "d2", "new"}) Start(name);
  }

  std::function<Result<wire::data_node::NodeInfo>()> on_join;
  std::function<void()> on_leave;
  int joins = 0;
  int leaves = 0;

  void Start(const std::string& name) {
    testing::sim::SimHost& host = hosts.emplace_back(world_, name);
    host.latency_max = {};
    host.SetAttached(true);
    host.StartNode(/*is_quick=*/true);
  }
  /// Creates the copy if necessary.
  testing::sim::PointSet& Points(const std::string& address, ShardId shard) {
    return HostAt(address).copies[shard].points;
  }

  Result<wire::data_node::NodeInfo> JoinCluster(
      const std::string&, const wire::data_node::JoinClusterRequest&) override {
    ++joins;
    return on_join();
  }
  Status LeaveCluster(const std::string& address) override {
    ++leaves;
    if (on_leave) on_leave();
    HostAt(address).copies.clear();
    return {};
  }
  Status RemoveShard(const std::string& address, ShardId shard) override {
    if (HostAt(address).copies.erase(shard) > 0) return {};
    return Fail(ErrorCode::kRejected, "shard not found");
  }
  Result<datanode::HeldShards> ListShards(const std::string& address) override {
    return List(address, {}, {});
  }
  Status RemoveHintedHandoff(const std::string&, NodeId) override { return {}; }

 private:
  [[nodiscard]] std::shared_ptr<const model::Cluster> metadata() const override {
    return store_.view()->cluster;
  }

  const store::Store& store_;
};

struct PlayedDataCluster {
  explicit PlayedDataCluster(store::Store& store)
      : nodes(world, store),
        observer(clock, nodes, [&store] { return AddressesOfDataNodes(*store.view()->cluster); }),
        census({store, [](const std::string& /*address*/) { return Announced(); }, observer,
                std::bind_front(&PlayedDataNodes::Ping, &nodes), clock, fitness::UpdateTally}),
        moves({store,
               nodes,
               observer,
               census,
               nodes,
               clock,
               {},
               Duration::zero(),
               100,
               Duration::zero()}) {}

  const SystemClock clock;  ///< Other threads are waited for.
  testing::sim::SimWorld world{1};
  PlayedDataNodes nodes;
  datanode::NodeObserver observer;
  Census census;
  ShardMoves moves;
};

}  // namespace almanac::supervisor
