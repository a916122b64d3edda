// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The gateway in front of a data node's HTTP port. docs/internals/gateway.md has its rules.
//
// Layer: gateway. It has its own threads, so no client can delay the node's TCP port.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <vector>

#include "gateway/clients/client_connection.h"

namespace almanac::gateway {

/// Each needs two descriptors, and kGatewayConnectionsMax must still have theirs.
inline constexpr std::size_t kClientConnectionsMax = 10'000;
/// As long as a node gives them.
inline constexpr std::chrono::seconds kRunningRequestsGrace{10};

/// Call its functions from one thread. Stop the sender before you destroy it.
class ClientPort {
 public:
  /// The referenced objects must outlive the port.
  ClientPort(const ClientPortOptions& options, const server::NodeConfig& config,
             http::Sender& sender, RouteBoard& board, SharedState& shared);
  ~ClientPort();

  /// From then on, the port is open whenever the node answers, so that a load balancer can tell
  /// that a node is down before it has sent a write.
  [[nodiscard]] Status Start();
  /// Closes the port. It returns when the running requests have ended, or after their grace.
  void Stop();

 private:
  class Worker;

  // These run on the first worker.
  Async<bool> FollowNode(Strand& strand);
  [[nodiscard]] Status Listen();
  void Close();
  /// Returns whether more clients may be waiting.
  bool Accept(int listener);

  const Clock& clock_;
  std::vector<std::shared_ptr<EventLoop>> loops_;  ///< Late look-ups still post to them.
  PortState state_;
  std::vector<std::unique_ptr<Worker>> workers_;
  std::vector<UniqueFd> listeners_;
  std::size_t next_worker_ = 0;
  bool is_stopping_ = false;
};

}  // namespace almanac::gateway
