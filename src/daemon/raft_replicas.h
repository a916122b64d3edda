// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The server's replicas are RaftNodes: where server/membership meets consensus/raft.
//
// Layer: apps.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/os/file_system.h"
#include "base/os/thread.h"
#include "base/random.h"
#include "consensus/measurements.h"
#include "consensus/raft/transport/peer_listener.h"
#include "daemon/replicas.h"

namespace almanac::apps {

struct RaftReplicaOptions {
  std::string directory;
  Duration election_timeout = std::chrono::seconds(1);
  std::uint64_t snapshot_log_bytes = 0;
  bool is_tie_breaker = false;
};

/// Everything around it, borrowed.
struct RaftReplicaEnvironment {
  const Clock& clock;
  Random& random;
  FileSystem& files;
  WorkerPool& workers;
  WorkerPool& names;
  consensus::raft::PeerListener& listener;
  /// The member can't go on: ends the process.
  std::function<void(const Error&)> on_fatal;
  consensus::Measurements* measurements = nullptr;
};

class RaftReplicas final : public Replicas {
 public:
  RaftReplicas(RaftReplicaOptions options, RaftReplicaEnvironment environment)
      : options_(std::move(options)), environment_(std::move(environment)) {}

  void SetPeerCheck(PeerCheck check) override { check_ = std::move(check); }
  void SetOnRefused(OnRefused on_refused) override { on_refused_ = std::move(on_refused); }
  void SetOnUnjoinedPeer(std::function<void(RaftId)> on_unjoined) override {
    on_unjoined_ = std::move(on_unjoined);
  }
  void SetOnCalled(std::function<void(bool)> on_called) override {
    environment_.listener.SetOnCalled(std::move(on_called));
  }

  [[nodiscard]] Result<bool> HasRun() override;
  [[nodiscard]] Status Bootstrap(const server::ReplicaIdentity& identity,
                                 const consensus::StateCapture& state) override;
  [[nodiscard]] Result<std::unique_ptr<server::Replica>> Start(
      const server::ReplicaIdentity& identity, consensus::StateMachine& state_machine,
      std::map<RaftId, std::string> peers) override;

 private:
  const RaftReplicaOptions options_;
  const RaftReplicaEnvironment environment_;
  PeerCheck check_;
  OnRefused on_refused_;
  std::function<void(RaftId)> on_unjoined_;
};

}  // namespace almanac::apps
