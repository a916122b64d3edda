// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which data node runs the continuous queries, so that a reboot leaves no gap in their
// results and no result is computed from a node that lacks points.
//
// Layer: server/leases. Pure.
//
// The rule rests on how a data node behaves:
// - It asks for the lease before each run, so its next request proves that the run has ended.
// - Its first run since its start computes nothing, and only notes the interval in progress.
// - Each later run computes all intervals since its own previous run, however long ago that was.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "base/clock.h"
#include "model/lease.h"
#include "server/leases/querier_facts.h"

namespace almanac::server {

/// The longest pause of the continuous queries. A pause delays every result, and the postponed
/// intervals are lost if the holder crashes.
inline constexpr std::chrono::minutes kQuerierPauseMax{10};

/// The referenced objects must outlive the call.
struct QuerierSituation {
  const model::Lease& lease;
  bool is_held = false;
  const QuerierFacts& facts;
  Instant now;
  WallTime wall_now;
};

struct QuerierStep {
  enum class Kind : std::uint8_t {
    kAcquire,  ///< Treat the request as one for any other lease.
    kRefuse,
    kPause,  ///< Renew the lease, but refuse the holder's request, so that no node runs queries.
    kPass,   ///< Give the lease to `to`. The request is granted if it came from that node.
  };
  Kind kind = Kind::kAcquire;
  NodeId to{};
  WallTime idle_since{};  ///< For kPass. If not 0, results since this time may be missing.
};

/// How stopping a data node for maintenance would affect the continuous queries.
enum class QuerierStop : std::uint8_t {
  kHarmless,
  kHandingOver,  ///< The node holds the lease, and another node is about to take over.
  kRunning,      ///< The holder has not ended a run that may read the node.
  kNoSuccessor,  ///< The node holds the lease, and no ready node asks for it.
};

/// Holds the in-memory state of one leader. Each new leader creates a new instance.
/// Thread-compatible.
class QuerierRule {
 public:
  explicit QuerierRule(Instant leads_since) : leads_since_(leads_since) {}

  /// Answers a request for the lease. If a kPass fails, a later request repeats it.
  [[nodiscard]] QuerierStep Ask(const QuerierSituation& at, NodeId asker);
  [[nodiscard]] QuerierStop CheckStop(const QuerierSituation& at, NodeId node) const;
  /// Call it while no continuous query exists, so that this time does not count as a gap.
  void NoteNoQueries(Instant now) { last_run_ = {now, WallTime()}; }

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
    bool has_successor_run = false;
    bool has_predecessor_run = false;
  };
  struct Pause {
    Instant since;
    std::set<NodeId> awaited;
  };

  [[nodiscard]] QuerierStep AnswerOtherNode(const QuerierSituation& at, NodeId asker);
  [[nodiscard]] QuerierStep AnswerHolder(const QuerierSituation& at);
  [[nodiscard]] std::optional<QuerierStep> HandOver(const QuerierSituation& at);
  [[nodiscard]] bool MustPause(const QuerierSituation& at, std::set<NodeId> awaited);
  /// Notes a run of `node` that begins now.
  void NoteRun(const QuerierSituation& at, NodeId node);
  void NoteAbsences(const QuerierFacts& facts);

  /// The nodes whose state could make a run of the holder store wrong results.
  [[nodiscard]] std::set<NodeId> FindHazardousNodes(const QuerierSituation& at) const;
  /// Returns the best ready node, other than the holder, that has asked for the lease within
  /// `window`.
  [[nodiscard]] std::optional<NodeId> Successor(const QuerierSituation& at, Duration window) const;
  [[nodiscard]] bool HasRunSinceStart(const QuerierFacts& facts, NodeId node) const;

  Instant leads_since_;
  std::map<NodeId, Instant> asked_at_;
  std::map<NodeId, Instant> ran_at_;
  std::optional<Run> last_run_;  ///< The newest run of any node.
  std::optional<Handover> handover_;
  std::optional<Pause> pause_;
  bool is_catching_up_ = false;  ///< The holder's present run is the first after a pause.
  /// The nodes that were in maintenance, and have not been ready since. `maintenance end` can end
  /// the maintenance while the node is still down.
  std::set<NodeId> absent_;
  /// The nodes for which a pause has timed out, and which have not been ready since.
  std::set<NodeId> overdue_;
};

}  // namespace almanac::server
