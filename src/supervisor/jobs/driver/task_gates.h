// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which tasks of a job must wait for other tasks: those of a database that moves as a whole
// (model::DatabaseMove), and the refills of one database on one node.
//
// Layer: supervisor/jobs/driver. Pure.
//
// A database is *split* if the shards of one retention policy have different owners. Queries on a
// split database can return wrong results (docs/placement.md), and moving its shards one by one
// would split it. A *database move* therefore changes the owners of all its shards in the same log
// entry. Each shard still has its own task (steps/next_action.h).
//
// A destination *joins* when it becomes an owner, and a source *leaves* when it ceases to be one. A
// *waiting copy* is a finished copy on a destination that has not joined, so it gets no writes from
// clients. A task records in model::TaskWait how far it has come, and continues from there only
// when its *gate* is open. Gates are not stored: the driver derives them from the tasks.
//
// For example, a database moves from A to B. Its first task is for shard 1, whose group has ended,
// and its second is for shard 2, to which clients write.
// 1. Task 1 copies its shard, and waits at kCopied. Its gate is kAwaitsCopies until task 2 has
//    reached kCopied too.
// 2. Task 1 merges A's new values into its waiting copy, and waits at kReady. Only then does task 2
//    do the same, so that shard 2 lacks as few points as possible when B joins.
// 3. The gate opens for task 1, the first task at kReady. It commits MoveDatabase with kJoined,
//    after which A and B own both shards.
// 4. Each task merges the writes that B has missed, and waits at kCaughtUp. The faster one has the
//    gate kAwaitsCatchUp meanwhile.
// 5. The gate opens for task 1, which commits MoveDatabase with kEnded. Only B owns the shards now,
//    and each task verifies and deletes its copy on A without a further gate.
//
// If a task of a rebalance fails before step 5, the move is *abandoned*, and A keeps both shards. A
// heal keeps the replicas that it could copy. If its copying takes too long, it also lets the
// shards join one by one (kJoinsAlone), because they lack a replica while they wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"

namespace almanac::supervisor {

enum class Gate : std::uint8_t {
  kOpen,
  kCopiesAhead,      ///< Open: a refill copies its shard, and then waits to join.
  kJoinsAlone,       ///< Open, and the task joins although that splits its database.
  kAwaitsCopies,     ///< The other shards of its move are being copied or merged.
  kAwaitsCatchUp,    ///< The other shards of its move are catching up.
  kAwaitsDeletions,  ///< A refill: the node may still have to delete copies of the database.
  kAwaitsNewer,      ///< Newer groups join first.
};

[[nodiscard]] constexpr bool IsOpen(Gate gate) { return gate <= Gate::kJoinsAlone; }
/// Returns a text for the operator that says what a task at this gate waits for; empty if it is
/// open.
[[nodiscard]] std::string_view Describe(Gate gate);

/// Whether the task is at a point where its gate can be closed.
[[nodiscard]] bool IsAtGate(const model::ShardTask& task);

/// Whether clients probably write to the shard: its group has not ended, or is its policy's last.
[[nodiscard]] bool IsCurrent(const model::ShardView& shard, WallTime now);

struct PlacedTask {
  std::size_t position;
  const model::ShardTask* task;
};

/// The unfinished tasks that one tick considers, in their order. Its size does not depend on the
/// number of queued tasks.
struct TaskWindow {
  std::vector<PlacedTask> tasks;
  bool is_complete = true;  ///< The window was not cut off at the limit of queued tasks.
};

/// Ends the window at the `queued_max`th queued task, and then adds the late tasks. It leaves out
/// the queued tasks for which `is_postponed` holds, unless other tasks may wait for them.
[[nodiscard]] TaskWindow WindowOf(const model::ShardJob& job, std::size_t queued_max,
                                  const std::function<bool(const model::ShardTask&)>& is_postponed);

/// Computes the gate of each task in a window. `cluster` and `job` must outlive this object.
class TaskGates {
 public:
  /// `delayed` has the positions of the refills whose deletion waits for the start of a group.
  TaskGates(const model::Cluster& cluster, const model::ShardJob& job, const TaskWindow& window,
            const std::set<std::size_t>& delayed, WallTime now);

  /// Returns the task's gate. `is_overdue` says that the task's move or refill has left shards
  /// without a replica for too long.
  [[nodiscard]] Gate Of(const PlacedTask& placed, bool is_overdue) const;

 private:
  /// Summarizes the tasks of one move. Each optional member is the position of the first task in
  /// that state.
  struct MoveTally {
    /// The window has all tasks of the move, or at least one queued task of it.
    bool is_in_window = false;
    bool has_copying = false;
    bool has_copied = false;
    bool has_copied_past_shard = false;  ///< Like `has_copied`, for a shard that is not current.
    bool has_catching_up = false;
    bool has_joined = false;
    std::optional<std::size_t> unjoined;
    std::optional<std::size_t> ready;
    std::optional<std::size_t> caught_up;
  };
  /// The same for the refills of one database on one node.
  struct RefillTally {
    std::optional<std::size_t> clearing;  ///< It may have to delete a copy.
    std::optional<std::size_t> unjoined;  ///< It has nothing to delete.
    /// The first refill that has nothing to delete, and has no finished copy yet.
    std::optional<std::size_t> uncopied;
    bool has_delayed_deletion = false;
    bool is_order_free = false;  ///< Set only with a delayed deletion; see IsOnAllOtherNodes().
  };
  using RefillKey = std::pair<NodeId, const model::Database*>;

  void AddToTally(const PlacedTask& placed, MoveTally& tally) const;
  [[nodiscard]] Gate GateOfRefill(const PlacedTask& placed, bool is_overdue) const;
  /// Whether each node that is not being refilled owns all shards of the database. Its queries then
  /// read only its own copies.
  [[nodiscard]] bool IsOnAllOtherNodes(const model::Database& database) const;
  [[nodiscard]] RefillKey RefillKeyOf(const model::ShardTask& task) const;

  const model::Cluster& cluster_;
  const model::ShardJob& job_;
  const WallTime now_;
  const bool is_complete_;
  std::map<std::uint32_t, MoveTally> moves_;
  std::map<RefillKey, RefillTally> refills_;
};

}  // namespace almanac::supervisor
