// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Watches for servers that work for Raft but fail the data nodes, because of a clock that is ahead
// or a slow disk. A leader with such a clock transfers its leadership.
//
// Layer: server/health. The decisions are in failover/clock_check.h and failover/disk_check.h.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/os/thread.h"
#include "consensus/measurements.h"
#include "server/announcements/announcement_table.h"
#include "server/failover/clock_check.h"
#include "server/failover/disk_check.h"
#include "server/failover/order_check.h"
#include "server/health/clock_reader.h"
#include "server/membership/leadership_transfer.h"

namespace almanac::supervisor {
class Census;
}  // namespace almanac::supervisor

namespace almanac::server {

/// Borrowed. The pool must be stopped before the ServerWatch is destroyed.
struct ServerWatchEnvironment {
  TransferEnvironment self;
  const AnnouncementTable& announcements;
  const supervisor::Census& census;
  const consensus::Measurements& measurements;
  ClockSource servers;
  ClockSource data_nodes;
  WorkerPool& pool;
  bool checks_tokens = false;  ///< Without authentication, no clock causes a refusal.
};

/// Thread-safe, except that Tick() is confined to one thread. Only FindFitLeaders() blocks. Servers
/// are named by their HTTP addresses.
class ServerWatch {
 public:
  explicit ServerWatch(ServerWatchEnvironment environment) : env_(std::move(environment)) {}

  void Tick();
  /// Makes this server compare the clocks for a while. The token itself decides nothing.
  void NoteUntimelyToken();

  /// Whether a current comparison has found no fault with this server's clock.
  [[nodiscard]] bool IsOwnClockCleared() const;
  /// By how much this server is ahead of the data nodes, if it should yield to another one.
  [[nodiscard]] std::optional<Duration> own_clock_lead() const;
  [[nodiscard]] std::optional<WriteTimes> own_writes() const;
  /// The median log write of each slow server. Only the leader knows them.
  [[nodiscard]] std::map<std::string, Duration> slow_disks() const;
  [[nodiscard]] Handicaps handicaps() const;
  /// The voters that are healthy, have a sound clock, and are not about to be stopped or removed.
  [[nodiscard]] std::set<std::string> FindFitLeaders() const;

 private:
  /// Relative to this server's clock.
  struct Offsets {
    std::vector<ServerClock> servers;
    std::vector<Duration> data_nodes;
  };

  /// These two block, and run on the pool.
  [[nodiscard]] Offsets ReadOffsets() const;
  void RunClockRound();

  const ServerWatchEnvironment env_;
  RecentWrites recent_writes_;  ///< Confined to the thread of Tick(), as is the next.
  DiskCheck disk_check_;

  mutable std::mutex mutex_;  ///< Leaf; guards the fields below.
  std::optional<WriteTimes> own_writes_;
  std::map<std::string, Duration> slow_disks_;
  std::optional<ClockVerdict> clocks_;  ///< Empty while no clock is suspected.
  Instant suspects_until_ = Instant::min();
  Instant next_round_ = Instant::min();  ///< Instant::max() during a round.
};

}  // namespace almanac::server
