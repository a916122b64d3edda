// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Watches for data nodes that restart or come back from an outage. On the leader, it marks each
// node's disk (census/disk_identity.h), records a change of disk, and starts the refills.
//
// Layer: server/shards.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/os/thread.h"
#include "base/random.h"
#include "datanode/client.h"
#include "server/census/census_report.h"
#include "server/shards/job_store.h"

namespace almanac::server {

class Census;

/// The referenced objects must outlive the watch.
struct ReturnWatchEnvironment {
  JobStore& store;
  Census& census;
  datanode::Client client;
  Random& random;
};

/// Thread-safe.
class ReturnWatch {
 public:
  ReturnWatch(bool refills, const ReturnWatchEnvironment& environment)
      : refills_(refills), env_(environment), pool_("losses", 1, 1) {}
  ~ReturnWatch() { Stop(); }
  ReturnWatch(const ReturnWatch&) = delete;
  ReturnWatch& operator=(const ReturnWatch&) = delete;

  /// Call it a few times a second, from one thread. It never blocks.
  void Tick();
  /// For JobEnvironment::why_unconfirmed. Never blocks.
  [[nodiscard]] std::string WhyUnconfirmed(NodeId id) const;
  /// Returns when no call is running. Stop the client first.
  void Stop() { pool_.Stop(); }

 private:
  /// What this server remembers about one process of a node.
  struct Process {
    std::string address;
    std::optional<Instant> returned_at;
    bool has_shown_marker = false;
    bool is_marked = false;  ///< A new marker was created since this process started.
    /// The epoch of the last attempt to mark the disk, so that a retry creates the same marker.
    std::uint64_t epoch = 0;
    Instant next_attempt = Instant::min();
  };

  // These run on pool_.
  void Review();
  /// Returns whether it has recorded a change of the node's disk.
  [[nodiscard]] bool IdentifyAndMarkDisk(const DataNodeReport& node);
  [[nodiscard]] Status Mark(const DataNodeReport& node, const DiskFinding& found, Process& process);
  [[nodiscard]] std::optional<WallTime> ProcessStartTime(const DataNodeReport& node);
  void Refill();

  const bool refills_;
  const ReturnWatchEnvironment env_;
  std::atomic<bool> is_reviewing_{false};
  std::shared_ptr<const CensusReport> reviewed_;  ///< Confined to Tick().

  // Confined to pool_.
  std::map<NodeId, Process> processes_;
  Instant next_refill_ = Instant::min();

  WorkerPool pool_;
};

}  // namespace almanac::server
