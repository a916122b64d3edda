// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which data node runs the continuous queries, so that no stored result is overwritten, a
// reboot leaves no gap, and no result is computed from a node that lacks points.
//
// Layer: server/leases. Pure.
//
// A *run* is one pass of a data node over all continuous queries. The node behaves as follows:
// - It asks for the lease before each run, so its next request proves that the run has ended. The
//   time between its requests is its *pace*.
// - Its first run since its start only notes the time, unless a query has a RESAMPLE clause.
// - Each later run computes all intervals since its own previous run, however long ago that was.
//
// The *holder* is the node that has the lease. In a *handover*, a holder that is draining or in
// maintenance passes the lease to a *successor*. In a *pause*, the holder keeps the lease, but its
// requests are refused, because a run could read a node that lacks points. No pause is
// needed for a run that reads only points which are newer than any that the node can lack.
//
// For example, a query computes one result per minute. A and B own all its shards, and each asks
// every two seconds. B has never had the lease. A runs at 11:59:57, and then enters maintenance:
//
//   time      caller  Ask() returns  effect
//   11:59:59  A       kPass to B     A does not run.
//   12:00:00  B       kAcquire       B runs for the first time, so it only notes the time.
//   12:00:02  B       kPass to A     B does not run. The request proves that its run has ended.
//   12:00:03  A       kAcquire       A computes the minute from 11:59, which B would skip.
//   12:00:05  A       kPass to B     A does not run, and may now stop.
//   12:00:06  B       kAcquire       B keeps the lease, and will compute the minutes from 12:00 on.
//
// The requests that the table omits come from the node without the lease, and get kRefuse.
//
// A *former holder* has had the lease, and has not restarted since. It is *unsafe* if its next run
// would overwrite results, because source points are gone. A *gap* is a time without results.
//
// For example, raw points live for a day, and A, B and C ask for the lease:
// - On Monday, A hands the lease to B for a maintenance, which is then called off.
// - On Wednesday, Monday's shard expires. A would now store zeros for Monday, so it is unsafe.
// - On Thursday, B crashes, and C takes over. Without C, no node would run the queries until A or B
//   has restarted, because a gap can be recomputed and an overwritten result cannot.
//
// No node computes results from a *joining* copy, which lacks the newest points. Such a holder
// pauses. After kQuerierPauseMax, it yields the lease to an owner of complete copies, with a gap.
//
// A node that has run with a clock that was far *ahead* remembers a run in the future, and computes
// nothing until then. It yields the lease, and is the last choice until it restarts.
//
// If the nodes ask more rarely than the lease lasts, several can take turns. Expiry makes none of
// them unsafe while it is *regular*, which querier_turns.h defines.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/clock.h"
#include "model/lease_commands.h"
#include "server/leases/querier_facts.h"
#include "server/leases/querier_roster.h"
#include "server/leases/querier_turns.h"

namespace almanac::server {

/// The longest pause of the continuous queries. A pause delays every result, and the postponed
/// intervals are lost if the holder crashes.
inline constexpr std::chrono::minutes kQuerierPauseMax{10};

struct QuerierStep {
  enum class Kind : std::uint8_t {
    kAcquire,  ///< Treat the request as one for any other lease.
    kRefuse,
    kPause,  ///< Renew the lease, but refuse the holder's request, so that no node runs queries.
    kPass,   ///< Give the lease to `to`. The request is granted if it came from that node.
  };
  Kind kind = Kind::kAcquire;
  NodeId to{};
  WallTime idle_since{};        ///< For kPass. If not 0, results since this time may be missing.
  WallTime recomputes_since{};  ///< For kPass. If not 0, `to` computes these results again.
  std::vector<model::QueryRunner> records{};  ///< They must be stored before the response.
  /// Set if the caller has restarted. It must be proposed first.
  std::optional<model::ForgetRunner> forget{};
  bool excuses_expiry = false;  ///< As in model::GrantQueries.
};

/// A former holder that gets the lease, and the time of the oldest result that it computes again.
struct Recomputation {
  NodeId node{};
  WallTime since{};
};

struct UnsafeQueriers {
  std::vector<NodeId> nodes{};  ///< The unsafe nodes that are not down.
  /// Set if only these nodes ask for the lease: the time of the last run of any node.
  std::optional<WallTime> stopped_since{};
  /// Set if the holder has run ahead and has no successor: since when results can be missing.
  std::optional<Recomputation> ahead{};
};

/// How stopping a data node that is in maintenance or draining would affect the continuous queries.
enum class QuerierStop : std::uint8_t {
  kHarmless,
  kHandingOver,  ///< The node holds the lease, and another node is about to take over.
  kRunning,      ///< The holder has not ended a run that may read the node.
  kNoSuccessor,  ///< The node holds the lease, and no ready and safe node asks for it.
  kBetweenRuns,  ///< The node runs the queries so rarely that it holds no lease to hand over.
};

/// Holds the in-memory state of one leader. Each new leader creates a new instance.
/// Thread-compatible.
class QuerierRule {
 public:
  explicit QuerierRule(Instant leads_since) : roster_(leads_since) {}

  /// Answers a request for the lease. If a kPass fails, a later request repeats it.
  [[nodiscard]] QuerierStep Ask(const QuerierSituation& at, NodeId asker);
  [[nodiscard]] QuerierStop CheckStop(const QuerierSituation& at, NodeId node) const;
  /// What is recomputed because `node` gives up the lease, or would be if it did so now.
  [[nodiscard]] std::optional<Recomputation> FindRecomputation(const QuerierSituation& at,
                                                               NodeId node) const;
  /// The time from which results can be missing if the node stops now.
  [[nodiscard]] WallTime StartOfGap(const QuerierSituation& at, NodeId node) const;
  /// Whether a node is known to run the queries regularly, and is not late.
  [[nodiscard]] bool ExpectsRun(const QuerierSituation& at) const;
  [[nodiscard]] UnsafeQueriers FindUnsafe(const QuerierSituation& at) const;
  /// Call it while no continuous query exists, so that this time does not count as a gap.
  void NoteNoQueries(Instant now);

 private:
  struct Run {
    Instant at;
    WallTime wall;
  };
  /// `to` runs once, then `from` once more, and then `to` keeps the lease. Without that second
  /// run, an interval that ends between the two nodes' runs would be skipped by both.
  struct Handover {
    NodeId from;
    NodeId to;
    Instant since;
    WallTime last_run;  ///< Of `from`, before the handover.
    bool has_successor_run = false;
    bool has_predecessor_run = false;
  };
  struct Pause {
    Instant since;
    std::set<NodeId> awaited;
  };

  [[nodiscard]] QuerierStep AnswerOtherNode(const QuerierSituation& at, NodeId asker, bool is_turn);
  [[nodiscard]] QuerierStep AnswerHolder(const QuerierSituation& at);
  [[nodiscard]] std::optional<QuerierStep> HandOver(const QuerierSituation& at);
  /// Lets `node` run after a gap, unless that run could read a node that lacks points.
  [[nodiscard]] QuerierStep EndGap(const QuerierSituation& at, NodeId node);
  [[nodiscard]] QuerierStep PassTo(const QuerierSituation& at, NodeId node) const;
  /// Completes a step after which `node` runs.
  [[nodiscard]] QuerierStep Grant(const QuerierSituation& at, NodeId node, QuerierStep step);
  [[nodiscard]] bool MustPause(const QuerierSituation& at, std::set<NodeId> awaited);
  /// Reconstructs from the lease's records a handover that an earlier leader has begun.
  void ResumeHandover(const QuerierSituation& at);
  void NoteAbsences(const QuerierFacts& facts);

  /// The nodes whose state could make a run of `runner` store wrong results. Unless the runner
  /// `can_wait`, these are only the nodes that have returned and still lack points.
  [[nodiscard]] std::set<NodeId> FindHazardousNodes(const QuerierSituation& at, NodeId runner,
                                                    bool can_wait) const;
  /// Returns the best ready and safe node, other than the holder, that is expected to ask for the
  /// lease. It need not have asked yet.
  [[nodiscard]] std::optional<NodeId> Successor(const QuerierSituation& at,
                                                Duration patience) const;
  /// Returns the successor for a handover, which waits at least one lease duration for a node to
  /// ask. A draining node qualifies only if the holder is in maintenance.
  [[nodiscard]] std::optional<NodeId> PlannedSuccessor(const QuerierSituation& at) const;
  /// Whether a run of the node could overwrite results, if only because a shard has expired.
  [[nodiscard]] bool MayOverwrite(const QuerierSituation& at, NodeId node) const;
  /// The same, except that expiry does not count while the node is regular.
  [[nodiscard]] bool IsUnsafe(const QuerierSituation& at, NodeId node) const;
  [[nodiscard]] bool IsBetweenRuns(const QuerierSituation& at, NodeId node) const;
  /// Whether the holder has run ahead, is damaged or has waited too long for a joining copy, and a
  /// node without that fault asks for the lease.
  [[nodiscard]] bool MustYield(const QuerierSituation& at) const;
  /// Whether the holder is unsafe or must yield, or its process is known to have ended.
  [[nodiscard]] bool IsHolderGone(const QuerierSituation& at) const;
  /// Whether the holder keeps the lease although it has expired.
  [[nodiscard]] bool IsHolderAwaited(const QuerierSituation& at) const;
  [[nodiscard]] bool IsVacant(const QuerierSituation& at) const;
  [[nodiscard]] bool MayHolderHaveRestarted(const QuerierSituation& at) const;
  [[nodiscard]] Run LastRun(const QuerierSituation& at) const;
  /// When the holder last ran, or was given the lease.
  [[nodiscard]] Instant HolderActiveAt(const QuerierSituation& at) const;

  QuerierRoster roster_;
  QuerierTurns turns_;
  std::optional<Run> last_run_;  ///< The newest run of any node.
  std::optional<Handover> handover_;
  /// By node that has handed the lease to a former holder, until that node is ready again.
  std::map<NodeId, Recomputation> recomputations_;
  std::optional<Pause> pause_;
  std::optional<Instant> awaits_join_since_;  ///< The start of a pause for a joining copy.
  bool is_catching_up_ = false;  ///< The holder's present run is the first after a pause.
  /// The nodes that were in maintenance, and have not been ready since. `maintenance end` can end
  /// the maintenance while the node is still down.
  std::set<NodeId> absent_;
  /// The nodes for which a pause has timed out, and which have not been ready since.
  std::set<NodeId> overdue_;
};

}  // namespace almanac::server
