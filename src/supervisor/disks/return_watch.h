// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Watches for data nodes that restart or come back from an outage. On the leader, it marks each
// node's disk (census/disk_identity.h), records a change of disk, and starts the refills.
//
// Layer: supervisor/disks.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <cstdint>
#include <functional>
#include <stop_token>
#include "base/os/periodic_task.h"
#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "base/random.h"
#include "datanode/client.h"
#include "supervisor/census/census_report.h"
#include "supervisor/jobs/job_store.h"
#include "supervisor/ledger/ledger.h"

namespace almanac::supervisor {

class Census;

/// The calls that mark and probe a disk. Each takes a node's TCP address, and blocks.
struct DiskCalls {
  std::function<Status(const std::string&, std::uint64_t epoch)> create_marker;
  std::function<Result<std::uint64_t>(const std::string&, std::uint64_t epoch)> measure_marker;
  std::function<Status(const std::string&, ShardId)> remove;
  std::function<Status(const std::string&, const datanode::ShardPath&)> create_shard;
  /// Whether the copy's first TSM file was modified at that time or before. It flushes the copy.
  std::function<Result<bool>(const std::string&, const datanode::ShardPath&, WallTime)>
      has_file_from;

  [[nodiscard]] static DiskCalls Through(const datanode::Client& client);
};

/// The referenced objects must outlive the watch.
struct ReturnWatchEnvironment {
  JobStore& store;
  Census& census;
  Ledger& ledger;
  datanode::NodeObserver& nodes;
  DiskCalls calls;
  const Clock& clock;
  Random& random;
  std::stop_token stop{};
};

/// Thread-safe.
class ReturnWatch {
 public:
  ReturnWatch(bool refills, const ReturnWatchEnvironment& environment)
      : refills_(refills), env_(environment), pool_("disks", 1, 1) {}
  ~ReturnWatch() { Stop(); }
  ReturnWatch(const ReturnWatch&) = delete;
  ReturnWatch& operator=(const ReturnWatch&) = delete;

  /// Call it a few times a second, from one thread. It never blocks.
  void Tick();
  /// Gives the node a new marker, so that each earlier snapshot of its disk counts as an old disk.
  /// Blocks. It does nothing if the node's disk has never been marked.
  [[nodiscard]] Status RenewMarker(NodeId id);

  /// Returns when no call is running. Stop the client first.
  void Stop() { pool_.Stop(); }

 private:
  /// What this server remembers about one process of a node.
  struct Process {
    std::string address;
    datanode::Incarnation incarnation;
    /// The newest shard when this server first saw the process. Later ones cannot have failed to
    /// open.
    ShardId last_shard{};
    std::set<ShardId> probed{};
    std::map<ShardId, int> file_checks{};  ///< The attempts that FindReturnedFiles() has used up.
    bool has_shown_marker = false;
    bool is_marked = false;  ///< A new marker was created since this process started.
    /// The epoch of the last attempt to mark the disk, so that a retry creates the same marker.
    std::uint64_t epoch = 0;
    Instant next_attempt = Instant::min();
    Instant next_read = Instant::min();  ///< After a failed read of the statistics.
    /// When this server found that the process has started without the files of a copy.
    std::optional<Instant> unloaded_at{};
  };

  void Review();
  // These need turn_.
  [[nodiscard]] Process& ProcessOf(const DataNodeReport& node);
  /// Whether the marker with the recorded epoch is older than the node's process.
  [[nodiscard]] bool NeedsNewMarker(const DataNodeReport& node, Process& process);
  /// Corrects `found`, which the listing alone has given.
  [[nodiscard]] Status Examine(const DataNodeReport& node, const Process& process,
                               DiskFinding* found);
  /// Gets the statistics that the review of the copies needs, even if the periodic reads are off.
  void ReadStatistics();
  /// See losses/unseen_copies.h. It probes a copy once for each process.
  void ProbeUnseenCopies(const CensusReport& report, const DataNodeReport& node);
  /// Ends the loss of each shard whose earlier files the node has loaded, and written to since.
  void FindReturnedFiles(const CensusReport& report, const DataNodeReport& node,
                         const std::vector<ShardId>& lost);
  /// Returns whether it has recorded a change of the node's disk.
  [[nodiscard]] bool IdentifyAndMarkDisk(const DataNodeReport& node);
  [[nodiscard]] Status Mark(const DataNodeReport& node, const DiskFinding& found, Process& process);
  [[nodiscard]] datanode::Observed<datanode::NodeStatistics> StatisticsOf(
      const DataNodeReport& node, Instant since = datanode::kThisIncarnation);
  void Refill();

  const bool refills_;
  const ReturnWatchEnvironment env_;
  std::shared_ptr<const CensusReport> reviewed_;  ///< Confined to Tick().

  WaitableMutex turn_;  ///< Guards the next two.
  /// Outlives a term, because it describes the nodes' processes, which an election does not change.
  std::map<NodeId, Process> processes_;
  Instant next_refill_ = Instant::min();

  WorkerPool pool_;
  PeriodicTask review_{pool_, env_.clock};
};

}  // namespace almanac::supervisor
