// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Turns an operator's order into a plan, and the plan into a job.
//
// Layer: supervisor/orders.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/thread.h"
#include "model/jobs/shard_jobs.h"
#include "model/origin.h"
#include "model/placement/homes.h"
#include "store/store.h"
#include "supervisor/orders/reachability.h"
#include "supervisor/placement/layout.h"

namespace almanac::supervisor {

class Census;
class JobDriver;
class Verifier;
struct CensusReport;

enum class OrderKind : std::uint8_t {
  kMove,
  kRebalance,
  kDrain,
  kHeal,
  kRepair,
  kCompare,
  kMergeStrays,
  kDeleteStrays,
  kMinimum,  ///< From MinimumKeeper.
};

/// The kind that the order's job has in the log and in JSON. Those have no kinds for strays, so a
/// merge is stored as a repair, and a deletion as a removal.
[[nodiscard]] model::JobKind JobKindOf(OrderKind kind);

struct ShardOrder {
  OrderKind kind = OrderKind::kRebalance;
  /// kMove: source and destination. kDrain: the node. kHeal: the down nodes, or none for all.
  /// kMergeStrays and kDeleteStrays: the node that has the copies.
  std::vector<NodeId> nodes = {};
  std::optional<ShardId> shard = {};  ///< Required for kMove; restricts kRepair and kCompare.
  bool is_dry_run = false;
  bool is_automatic = false;  ///< From self-healing.
  /// An order with the id of a job that is still listed returns that job. Empty: none.
  std::string request_id = {};
  model::Origin origin = {};
  std::set<ShardId> compared = {};   ///< Restricts kCompare; unknown shards are left out.
  std::vector<ShardId> strays = {};  ///< Restricts kMergeStrays and kDeleteStrays; empty: all.
  std::string database = {};         ///< Restricts kRebalance; empty: all.
  std::optional<std::size_t> moves_max = {};  ///< Restricts kRebalance.

  [[nodiscard]] bool is_for_strays() const {
    return kind == OrderKind::kMergeStrays || kind == OrderKind::kDeleteStrays;
  }
};

struct PlannedJob {
  std::shared_ptr<const model::Cluster> cluster;  ///< What the plan was made from.
  std::vector<placement::Node> nodes;
  placement::Plan plan;  ///< Its moves are in `tasks`.
  std::vector<model::ShardTask> tasks = {};
  std::size_t omitted = 0;               ///< Moves beyond the limit of one job.
  std::optional<model::JobId> job = {};  ///< Nothing: no task, or a dry run of a new job.
  bool was_started_earlier = false;      ///< `job` is that of an earlier request.
  model::SetHomes homes = {};            ///< Stored before the job starts.
  std::vector<std::string> notes = {};
  std::vector<model::DatabaseMove> moves = {};  ///< Each stores its homes when it joins.
  /// A drain can move nothing for lack of nodes, and so does not leave its node draining.
  bool leaves_node_in_use = false;
};

/// Plans an order. `earlier` is the job of an earlier request for the same order, or null. Pure.
[[nodiscard]] Result<PlannedJob> PlanJob(const ShardOrder& order,
                                         std::shared_ptr<const model::Cluster> cluster,
                                         const CensusReport& census, WallTime now,
                                         placement::Layout layout, const model::ShardJob* earlier);
/// The command that starts the job, unless a disk of its plan has changed.
[[nodiscard]] model::Command StartCommandOf(const ShardOrder& order, const PlannedJob& planned);

/// The job of a kMinimum order that has not ended, or null.
[[nodiscard]] const model::ShardJob* FindMinimumJob(const model::Cluster& cluster);

/// Whether `job` is a drain of `node` that has not ended.
[[nodiscard]] bool IsActiveDrainOf(const model::ShardJob& job, NodeId node);

/// The referenced objects must outlive the starter.
struct JobStarterEnvironment {
  store::Store& store;
  Census& census;
  JobDriver& driver;
  Verifier& verifier;
  const Clock& clock;
  std::uint64_t capacity_percent;
  ConnectionProbe connection_probe = nullptr;
};

/// Thread-safe. Plans on one thread of its own, so each plan sees the job of the one before.
class JobStarter {
 public:
  explicit JobStarter(const JobStarterEnvironment& environment);

  /// `done` runs on the planning thread, or inside the call with kExhausted. kNotLeader on a
  /// follower; kPrecondition if the state of the cluster does not allow the order.
  void Submit(ShardOrder order, std::function<void(Result<PlannedJob>)> done);

  [[nodiscard]] JobDriver& driver() { return env_.driver; }

  /// Returns when no plan is being made.
  void Stop() { pool_.Stop(); }

 private:
  [[nodiscard]] Result<PlannedJob> Run(const ShardOrder& order);
  [[nodiscard]] Result<PlannedJob> MakePlan(const ShardOrder& order, const model::ShardJob* earlier,
                                            bool ignores_stalled_jobs);
  /// Takes the shards that it needs from jobs that wait for a node that is down.
  [[nodiscard]] Result<PlannedJob> MakeHealPlan(const ShardOrder& order);
  /// Plans the drain of a node that is not draining yet, and marks the node.
  [[nodiscard]] Result<PlannedJob> BeginDrain(const ShardOrder& order);
  [[nodiscard]] Status Start(const ShardOrder& order, PlannedJob* planned);

  const JobStarterEnvironment env_;
  WorkerPool pool_;
};

}  // namespace almanac::supervisor
