// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The replicas of a simulated server: the real adapter, log and snapshot files on a simulated disk,
// with a simulated raft loop and peers on the simulated network.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/os/file_system.h"
#include "base/random.h"
#include "consensus/measurements.h"
#include "consensus/raft/snapshot_store.h"
#include "daemon/replicas.h"
#include "history.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

class SimReplicas;
class RaftLoop;

/// What one member sends to another.
struct PeerFrame {
  model::GroupId group{};
  RaftId from;
  RaftId to;
  std::string message;
};

/// Who listens for peers, by address. Thread-compatible.
class PeerPorts {
 public:
  void Listen(const std::string& address, SimReplicas* replicas) { ports_[address] = replicas; }
  void Close(const std::string& address) { ports_.erase(address); }
  void Place(const std::string& address, Endpoint endpoint) { machines_[address] = endpoint; }
  [[nodiscard]] SimReplicas* Find(const std::string& address) const {
    const auto found = ports_.find(address);
    return found == ports_.end() ? nullptr : found->second;
  }
  [[nodiscard]] Endpoint MachineOf(const std::string& address) const {
    const auto found = machines_.find(address);
    return found == machines_.end() ? 0 : found->second;
  }

 private:
  std::map<std::string, SimReplicas*> ports_;
  std::map<std::string, Endpoint> machines_;
};

/// How long the disk lets a raft loop wait. Outlives processes.
struct DiskSpeed {
  Duration write_max = std::chrono::milliseconds(2);
  /// Until then nothing is written.
  Instant hangs_until{};
};

/// Of log segments: small ones, so that there are many.
inline constexpr std::uint64_t kSegmentBytes = 16 * 1024;

struct ReplicaOptions {
  std::string name;  ///< For messages.
  std::string raft_path;
  Duration election_timeout = std::chrono::seconds(1);
  std::uint64_t snapshot_log_bytes = 16 * 1024;
  std::uint64_t trailing_entries = 20;
  std::uint64_t segment_bytes = kSegmentBytes;
  bool is_tie_breaker = false;
};

/// Everything around it; outlives it.
struct ReplicaWorld {
  SimWorld& world;
  PeerPorts& ports;
  History& history;
  FileSystem& files;
  Random& random;
  DiskSpeed& disk;
  consensus::Measurements& measurements;
  Endpoint endpoint;
  /// The member can't go on: the process ends. Not inside that call.
  std::function<void(const Error&)> on_fatal;
  /// Readers of the member's store have a newer state.
  std::function<void()> on_state;
};

/// Of one process. Confined to the world's thread.
class SimReplicas final : public apps::Replicas {
 public:
  SimReplicas(ReplicaOptions options, ReplicaWorld world)
      : options_(std::move(options)), world_(std::move(world)) {}

  void SetPeerCheck(PeerCheck check) override { check_ = std::move(check); }
  void SetOnRefused(OnRefused on_refused) override { on_refused_ = std::move(on_refused); }
  void SetOnUnjoinedPeer(std::function<void(RaftId)> on_unjoined) override {
    on_unjoined_ = std::move(on_unjoined);
  }
  void SetOnCalled(std::function<void(bool)> on_called) override {
    on_called_ = std::move(on_called);
  }
  [[nodiscard]] Result<bool> HasRun() override;
  [[nodiscard]] Status Bootstrap(const server::ReplicaIdentity& identity,
                                 const consensus::StateCapture& state) override;
  [[nodiscard]] Result<std::unique_ptr<server::Replica>> Start(
      const server::ReplicaIdentity& identity, consensus::StateMachine& state_machine,
      std::map<RaftId, std::string> peers) override;

  /// The process is dead: nothing goes out or comes in any more.
  void Kill();
  /// Null: it takes part in no group now.
  [[nodiscard]] std::shared_ptr<RaftLoop> running() const { return running_.lock(); }

 private:
  friend class RaftLoop;
  const ReplicaOptions options_;
  const ReplicaWorld world_;
  PeerCheck check_;
  OnRefused on_refused_;
  std::function<void(RaftId)> on_unjoined_;
  std::function<void(bool)> on_called_;
  std::weak_ptr<RaftLoop> running_;
  bool is_dead_ = false;
};

}  // namespace almanac::testing::sim
