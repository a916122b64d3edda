// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Hands what the leader has said from the poller to the threads that serve clients.
//
// Layer: gateway. No I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "gateway/read_gate.h"

namespace almanac::gateway {

/// After a power cut of all hosts, the leader needs about 5 s to learn which nodes lack points.
/// Reads wait for that for at most this long after their node's start.
inline constexpr std::chrono::seconds kSettlingMax{10};

/// Thread-safe.
class RouteBoard {
 public:
  struct View {
    std::shared_ptr<const wire::QueryRoutes> routes{};  ///< Null if they have expired.
    bool must_wait = false;                             ///< New ones are due. Look again soon.
    bool may_settle = false;                            ///< The node has just started.
  };
  struct Servers {
    std::vector<std::string> all{};
    std::string leader{};  ///< Empty if it is unknown.
  };

  /// `routes` is null if they have not changed. Those of a leader without routes have the id 0.
  void NoteVerdict(std::shared_ptr<const wire::QueryRoutes> routes, Instant asked_at, Instant now) {
    const std::lock_guard lock(mutex_);
    if (routes && routes->id != 0) monitors_ = routes->monitors;
    if (routes) routes_ = std::move(routes);
    expires_at_ = asked_at + kVerdictLife;
    overdue_at_ = now + kVerdictOverdue;
    wait_end_.reset();
  }
  /// The routes say nothing about the node's next process.
  void NoteNodeEnd() {
    const std::lock_guard lock(mutex_);
    expires_at_ = overdue_at_ = Instant::min();
    wait_end_.reset();
  }
  /// The node has begun to take clients.
  void NoteNodeStart(Instant now) {
    const std::lock_guard lock(mutex_);
    settled_at_ = now + kSettlingMax;
  }
  void NoteServers(Servers servers) {
    const std::lock_guard lock(mutex_);
    servers_ = std::move(servers);
  }

  /// As in a ReadGate, absent servers cost only one wait.
  [[nodiscard]] View Look(Instant now) {
    const std::lock_guard lock(mutex_);
    const bool is_due = now >= overdue_at_ && !servers_.all.empty();
    if (is_due && !wait_end_) wait_end_ = std::max(now + kVerdictWaitMax, settled_at_);
    return {now < expires_at_ ? routes_ : nullptr, is_due && now < wait_end_, now < settled_at_};
  }
  [[nodiscard]] std::uint64_t id() const {
    const std::lock_guard lock(mutex_);
    return routes_ ? routes_->id : 0;
  }
  /// By the last known state, however old it is.
  [[nodiscard]] bool IsMonitor(const std::string& user) const {
    const std::lock_guard lock(mutex_);
    return std::ranges::contains(monitors_, user);
  }
  /// The same. Without any, the leader must be asked.
  [[nodiscard]] bool PassesDeletes() const {
    const std::lock_guard lock(mutex_);
    return routes_ && !routes_->drives_deletes;
  }
  [[nodiscard]] Servers servers() const {
    const std::lock_guard lock(mutex_);
    return servers_;
  }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const wire::QueryRoutes> routes_;
  std::vector<std::string> monitors_;
  Servers servers_;
  Instant expires_at_ = Instant::min();
  Instant overdue_at_ = Instant::min();
  Instant settled_at_ = Instant::min();
  std::optional<Instant> wait_end_;
};

}  // namespace almanac::gateway
