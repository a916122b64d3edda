// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Measures the disks of the node's directories, which the node itself never reports.
//
// Layer: gateway.
#pragma once

#include <cstdint>

#include "base/os/event_loop.h"
#include "base/os/thread.h"
#include "config/node_config.h"
#include "gateway/shared_state.h"

namespace almanac::gateway {

struct PortGuard {
  wire::ClientPort port = wire::ClientPort::kBare;  ///< As far as the settings show.
  /// If set, a redirect guards the port. Its unit keeps this file only for a node that has started
  /// behind the redirect, because an earlier connection would still bypass the gateway.
  std::string file{};
};

/// Confined to the loop. The referenced objects must outlive it.
class DiskWatch {
 public:
  /// `host` is a number that all gateways on this host share, and no other has.
  DiskWatch(EventLoop& loop, SharedState& shared, const server::NodeConfig& config,
            std::uint64_t host, PortGuard guard)
      : loop_(loop), shared_(shared), config_(config), host_(host), guard_(std::move(guard)) {}

  /// Keeps SharedState::disk_headers and SharedState::client_port current from now on.
  void Start();

 private:
  EventLoop& loop_;
  SharedState& shared_;
  const server::NodeConfig& config_;
  const std::uint64_t host_;
  const PortGuard guard_;
  WorkerPool worker_{"disks", 1, 1};  ///< A sick disk must not be able to stall the loop.
};

}  // namespace almanac::gateway
