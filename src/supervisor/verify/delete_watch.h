// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Knows in which databases a delete is running, so that their replicas may differ. While the leader
// drives all deletes, its record says that. Otherwise it asks the data nodes.
//
// Layer: supervisor/verify.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/os/periodic_task.h"
#include "base/os/thread.h"
#include "datanode/running_deletes.h"
#include "store/leader_term.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// The running statements, keyed by the node that received them from the client.
using RunningDeletes = std::map<NodeId, std::vector<datanode::RunningDelete>>;

struct DeleteWatchEnvironment {
  const Clock& clock;  ///< Outlives the watch.
  /// As store::TermWatch::current(). It must not block; nor must `report`.
  std::function<std::shared_ptr<store::LeaderTerm>()> term;
  std::function<std::shared_ptr<const CensusReport>()> report;
  /// Calls the node at this TCP address. Blocks for a few seconds at most.
  std::function<Result<std::vector<datanode::RunningDelete>>(const std::string&)> list;
  /// The newest state. Without it, that of the report counts.
  std::function<std::shared_ptr<const model::Cluster>()> cluster = nullptr;
};

/// Thread-safe. A node that fails to respond keeps its last list, until the census finds it down.
class DeleteWatch {
 public:
  explicit DeleteWatch(DeleteWatchEnvironment environment);
  ~DeleteWatch() { Stop(); }
  DeleteWatch(const DeleteWatch&) = delete;
  DeleteWatch& operator=(const DeleteWatch&) = delete;

  /// Asks the nodes every 30 s on the leader. Never blocks; call it a few times a second.
  void Tick();
  /// Returns when no poll that Tick() has started is running.
  void Stop() { pool_.Stop(); }

  /// Returns the deletes in each node's last response. Empty on a follower. Never blocks.
  [[nodiscard]] RunningDeletes running() const;
  /// Asks the nodes now, and returns the databases in which a delete was seen at `since` or later.
  [[nodiscard]] std::set<std::string> FindDeleting(Instant since);

 private:
  /// What the watch keeps for one term.
  struct TermState {
    bool has_polled = false;  ///< Confined to Tick().
    RunningDeletes running;   ///< Guarded by mutex_.
  };

  /// On a follower, it returns a new state, which nothing keeps.
  [[nodiscard]] std::shared_ptr<TermState> CurrentState() const;
  void Poll();

  const DeleteWatchEnvironment env_;
  mutable std::mutex mutex_;
  /// By database; guarded by mutex_. It outlives a term, because `heal` may still be comparing.
  std::map<std::string, Instant> seen_at_;
  WorkerPool pool_;
  PeriodicTask poll_{pool_, env_.clock};
};

}  // namespace almanac::supervisor
