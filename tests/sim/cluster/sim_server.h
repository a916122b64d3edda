// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A simulated machine with a metadata server: its disk, its clock, and the lives of the real server
// on them.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "config/config.h"
#include "history.h"
#include "sim_replica.h"
#include "store/node_file.h"
#include "testing/faulty_file_system.h"
#include "testing/sim/http.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

/// What all machines of a world share.
struct ClusterWorld {
  explicit ClusterWorld(SimWorld& sim_world) : world(sim_world), http(world), history(world) {}
  SimWorld& world;
  SimHttp http;
  PeerPorts ports;
  History history;
};

/// Its clock is wrong by a fixed time, and nothing may depend on that.
class SkewedClock final : public Clock {
 public:
  SkewedClock(const Clock& world, Duration skew) : world_(world), skew_(skew) {}
  [[nodiscard]] Instant Now() const override { return world_.Now(); }
  [[nodiscard]] WallTime WallNow() const override {
    return {world_.WallNow().unix_nanos + skew_.count()};
  }

 private:
  const Clock& world_;
  const Duration skew_;
};

struct ServerOptions {
  std::uint64_t number = 1;
  server::Config config;  ///< Of this server alone: servers needn't agree on everything.
  bool single_server = false;
  std::uint64_t trailing_entries = 20;
  Duration clock_skew{};
};

/// Confined to the world's thread.
class SimServer {
 public:
  SimServer(ClusterWorld& cluster, ServerOptions options);
  ~SimServer();
  SimServer(const SimServer&) = delete;
  SimServer& operator=(const SimServer&) = delete;

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] const std::string& http_address() const { return http_address_; }
  [[nodiscard]] const std::string& raft_address() const { return raft_address_; }
  [[nodiscard]] Endpoint endpoint() const { return options_.number; }

  void Start();
  /// Down until it is brought back, whoever else starts it.
  void TakeAway();
  void BringBack();
  /// To another port for its peers; while it is down.
  void MoveRaft();
  /// Each goes to where the other one was, as machines may that are given their addresses anew;
  /// while both are down.
  void ExchangeAddresses(SimServer& other);
  /// The process ends at once; `loss` says whether the machine goes down with it.
  void Crash(Loss loss);
  /// It crashes, and its disk is replaced by an empty one.
  void LoseMachine();
  /// It crashes, and its disk is exchanged with the one that it had before.
  void SwapInPreviousDisk();
  /// Ends, and becomes a cluster of its own by what is on its disk. Not started again.
  void Recover();
  /// As SIGTERM does. It comes to its end by itself.
  void Stop();
  [[nodiscard]] bool is_up() const { return life_ != nullptr; }
  /// Ended for a reason of its own, and nobody has started it again.
  [[nodiscard]] bool has_exited() const { return has_exited_; }

  /// Of the present life: what it holds; null while it is down or not open yet.
  [[nodiscard]] std::shared_ptr<const model::Cluster> state() const;
  /// Files of a member are on its disk.
  [[nodiscard]] bool HasRaftState();
  [[nodiscard]] bool IsLeader() const;
  /// As node.json has it.
  [[nodiscard]] store::NodeState node_state() const;
  /// kListening while it is down or not open yet.
  [[nodiscard]] server::Standing standing() const;
  /// As node.json has it; 0 while it is down, or was never in a group.
  [[nodiscard]] RaftId raft_id() const;
  [[nodiscard]] FaultyFileSystem& disk() { return *disks_.back(); }
  [[nodiscard]] DiskSpeed& disk_speed() { return disk_speed_; }
  /// What is left of lives that ended has come to its end.
  [[nodiscard]] bool has_remains() const { return !remains_.empty(); }
  [[nodiscard]] std::uint64_t lives() const { return lives_; }

 private:
  static constexpr const char* kDirectory = "/meta";
  class Life;
  /// At the addresses that follow from its host and port.
  void Place();
  void Bury(Life* life);
  /// What it serves has changed.
  void OnState();
  /// No poll waits that the state `have` answers.
  void CheckPolls(std::uint64_t have);
  void OnExit(Life* life, const Error& why);

  ClusterWorld& cluster_;
  const ServerOptions options_;
  const std::string name_;
  std::uint64_t host_;
  int raft_port_;
  std::string http_address_;
  std::string raft_address_;
  std::vector<std::unique_ptr<FaultyFileSystem>> disks_;  ///< The last one is in use.
  DiskSpeed disk_speed_;
  SkewedClock clock_;
  std::shared_ptr<Life> life_;
  std::vector<std::shared_ptr<Life>> remains_;
  std::uint64_t lives_ = 0;
  bool has_exited_ = false;
  bool is_away_ = false;
};

}  // namespace almanac::testing::sim
