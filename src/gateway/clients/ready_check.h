// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Asks the meta servers whether the node should get clients. They alone have the rules for that,
// also for the time without a leader.
//
// Layer: gateway.
#pragma once

#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "config/node_config.h"
#include "gateway/route_board.h"
#include "http/client/client.h"

namespace almanac::gateway {

/// Thread-safe. Simultaneous callers share one round of questions.
class ReadyCheck {
 public:
  /// The referenced objects must outlive the check, and the sender must stop before it is
  /// destroyed.
  ReadyCheck(const Clock& clock, http::Sender& sender, const server::NodeConfig& config,
             const RouteBoard& board)
      : clock_(clock), sender_(sender), config_(config), board_(board) {}

  /// `done` runs once, within two seconds, on any thread. It must not block.
  void Ask(std::function<void(bool is_ready)> done);

 private:
  struct Round;
  void Receive(Round& round, bool is_leader, const Result<http::ClientResponse>& response);

  const Clock& clock_;
  http::Sender& sender_;
  const server::NodeConfig& config_;
  const RouteBoard& board_;

  std::mutex mutex_;  ///< Guards the next three, and each round.
  std::vector<std::function<void(bool)>> waiting_;
  bool is_ready_ = false;
  Instant valid_until_ = Instant::min();
};

}  // namespace almanac::gateway
