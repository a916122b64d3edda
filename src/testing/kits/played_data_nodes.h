// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Data nodes in memory, with a census and the shard commands on top of them. No job driver runs.
//
// Layer: testing.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>

#include "supervisor/census/census.h"
#include "supervisor/copies/shard_copies.h"
#include "supervisor/fitness/standing.h"
#include "supervisor/jobs/orders/shard_moves.h"

namespace almanac::supervisor {

/// A point is a number, and takes one byte. Set the fields only while no call is running.
class PlayedDataNodes final : public datanode::DataNodeRpc,
                              public datanode::NodeCalls,
                              public copies::ShardCopies {
 public:
  using Points = std::set<int>;

  std::map<std::string, std::map<ShardId, Points>> disks;  ///< By TCP address.
  std::set<std::string> dead;
  std::map<std::string, datanode::HandoffQueues> queues;  ///< By HTTP address; empty if absent.
  bool is_copy_cut = false;  ///< An upload copies nothing, and succeeds.
  std::function<Result<wire::data_node::NodeInfo>()> on_join;
  std::function<void(const std::string&)> on_list;
  std::function<void()> on_leave;
  int joins = 0;
  int leaves = 0;

  Status Ping(const std::string& address) const {
    if (dead.contains(address)) return Fail(ErrorCode::kUnavailable, "connection refused");
    return {};
  }
  Result<wire::data_node::NodeInfo> JoinCluster(
      const std::string&, const wire::data_node::JoinClusterRequest&) override {
    ++joins;
    return on_join();
  }
  Status LeaveCluster(const std::string& address) override {
    ++leaves;
    if (on_leave) on_leave();
    disks.erase(address);
    return {};
  }
  Status RemoveShard(const std::string& address, ShardId shard) override {
    if (disks[address].erase(shard) > 0) return {};
    return Fail(ErrorCode::kRejected, "shard not found");
  }
  Result<std::map<ShardId, datanode::HeldShard>> ListShards(const std::string& address) override {
    if (const Status up = Ping(address); !up) return tl::unexpected(up.error());
    if (on_list) on_list(address);
    const std::lock_guard lock(listing_);
    std::map<ShardId, datanode::HeldShard> out;
    for (const auto& [shard, points] : disks[address]) out[shard].size_bytes = points.size();
    return out;
  }
  Status RemoveHintedHandoff(const std::string&, NodeId) override { return {}; }

  Result<bool> KnowsDatabase(const std::string&, const std::string&, std::stop_token) override {
    return true;
  }
  datanode::NodeStatistics Read(const std::string& http_address, Duration,
                                const std::stop_token&) override {
    if (queues.contains(http_address)) return {queues.at(http_address)};
    return {{datanode::HandoffQueues::State::kListed, {}, ""}};
  }
  Result<datanode::HeldShards> List(const std::string& node, Duration,
                                    const std::stop_token&) override {
    return ListShards(node);
  }
  copies::MergeReport Merge(const copies::Pair& pair, const copies::MergeOptions& options,
                            copies::Progress&, std::stop_token) override {
    Points lacking = disks[pair.source].at(pair.shard.id);
    Points& destination = disks[pair.destination][pair.shard.id];
    std::erase_if(lacking, [&](int point) { return destination.contains(point); });
    if (options.mode != copies::Mode::kCompare) destination.insert(lacking.begin(), lacking.end());
    return {.outcome = copies::Outcome::kDone, .missing = lacking.size()};
  }
  Status BeginProbe(const std::string&, const copies::ShardIdentity&, std::stop_token) override {
    return {};
  }
  Status EndProbe(const std::string&, ShardId, const datanode::HeldShard*) override { return {}; }
  copies::UploadReport Upload(const copies::Pair& pair, const copies::UploadOptions&,
                              copies::Progress&, std::stop_token) override {
    disks[pair.destination][pair.shard.id] =
        is_copy_cut ? Points() : disks[pair.source].at(pair.shard.id);
    return {copies::Outcome::kDone};
  }
  Result<bool> IsUnchanged(const std::string&, const copies::ShardIdentity&, const std::string&,
                           std::stop_token) override {
    return true;
  }
  copies::IndexReport CheckIndex(const std::string&, const copies::ShardIdentity&,
                                 copies::IndexMode, copies::Progress&, std::stop_token) override {
    return {copies::Outcome::kDone};
  }
  Status Remove(const std::string& node, ShardId shard, std::stop_token) override {
    disks[node].erase(shard);
    return {};
  }

 private:
  std::mutex listing_;  ///< The census lists all nodes at once.
};

struct PlayedDataCluster {
  explicit PlayedDataCluster(store::Store& store)
      : observer(clock, nodes, [&store] { return AddressesOfDataNodes(*store.view()->cluster); }),
        census({store, [](const std::string& /*address*/) { return Announced(); }, observer,
                [this](const std::string& address) {
                  return datanode::PingResult{
                      nodes.Ping(address).map([] { return datanode::Pong(); })};
                },
                clock, fitness::UpdateTally}),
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
  PlayedDataNodes nodes;
  datanode::NodeObserver observer;
  Census census;
  ShardMoves moves;
};

}  // namespace almanac::supervisor
