// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a metadata server has for its data nodes, put together.
//
// Layer: apps.
#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/thread.h"
#include "config/config.h"
#include "datanode/client.h"
#include "datanode/spare_dialer.h"
#include "http/client/client.h"
#include "server/api/api_context.h"
#include "server/nodes/data_nodes.h"
#include "server/watch/departed_hosts.h"
#include "supervisor/copies/file_copies.h"
#include "supervisor/orders/adoption.h"
#include "supervisor/orders/shard_moves.h"
#include "supervisor/supervisor.h"

namespace almanac::apps {

/// How data nodes are asked for their status.
[[nodiscard]] Result<std::unique_ptr<http::Client>> MakeDataNodeClient(
    const server::MetaConfig& config, const Clock& clock);
/// As a peer's address shows itself on a connection; blocks on a name server.
[[nodiscard]] server::DepartedHosts::Addresses AddressesOf(const std::string& host);

/// Everything around it; outlives it.
struct DataNodeEnvironment {
  store::Store& store;
  server::Member& member;
  const server::AnnouncementTable& announcements;
  http::Sender& client;
  const Clock& clock;
  /// AddressesOf; runs on a worker.
  std::function<server::DepartedHosts::Addresses(const std::string&)> look_up;
  const server::ShardsConfig& shards;
  Random& random;
  WorkerPool& background;  ///< As in SupervisorEffects.
  /// These two are for the census.
  std::function<std::map<NodeId, Duration>()> find_wrong_clocks;
  supervisor::DnsCheck is_dns_failing;
  std::function<void(MetaIndex)> await_polls = nullptr;  ///< As in SupervisorEffects.
};

/// Thread-safe once made.
class DataNodeParts {
 public:
  DataNodeParts(const server::MetaConfig& config, const DataNodeEnvironment& environment);
  DataNodeParts(const DataNodeParts&) = delete;
  DataNodeParts& operator=(const DataNodeParts&) = delete;

  [[nodiscard]] supervisor::Supervisor& supervisor() { return supervisor_; }
  [[nodiscard]] supervisor::ConnectionProbe connection_probe() const {
    return std::bind_front(&datanode::Client::TestConnection, &rpc_);
  }
  [[nodiscard]] server::DataNodes& nodes() { return nodes_; }
  [[nodiscard]] supervisor::ShardMoves& shards() { return shards_; }
  [[nodiscard]] server::HeldCopiesQuestion& held() { return held_; }
  [[nodiscard]] const server::DepartedHosts& departed() const { return departed_; }
  /// For requests that wait for data nodes.
  [[nodiscard]] WorkerPool& pool() { return pool_; }
  /// For copies of shards, each of which holds a thread for as long as it takes.
  [[nodiscard]] WorkerPool& copies() { return copies_; }

  /// Ends what waits for data nodes, and returns when nothing of it runs.
  void Stop();

 private:
  std::stop_source stop_;
  /// Requests wait in one pool for the calls in the other: with one, they could wait for
  /// themselves.
  WorkerPool pool_;
  WorkerPool copies_;
  WorkerPool calls_;
  http::Sender& client_;
  datanode::TcpDialer dialer_;
  datanode::SpareDialer job_dialer_;
  datanode::Client rpc_;
  datanode::HandoffProbe handoff_;
  datanode::NetworkNodeCalls node_calls_;
  datanode::NodeObserver observer_;
  datanode::Witness witness_;
  supervisor::copies::FileCopies files_;
  supervisor::copies::FileCopies verified_files_;
  datanode::HttpDataNodeProbe probe_;
  supervisor::Adopter adopter_;
  supervisor::Supervisor supervisor_;
  supervisor::ShardMoves shards_;
  server::DataNodes nodes_;
  server::HeldCopiesQuestion held_;
  server::DepartedHosts departed_;
};

}  // namespace almanac::apps
